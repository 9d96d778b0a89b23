/** Connects the engine of `@berth/records/jobs`, which decides when this host runs a job, to the agent. */

import { type Host, jobRules, versionHost } from "@berth/claims";
import { JobToolList } from "@berth/dead-man/job-tools";
import { guestOf, isFinished } from "@berth/records/jobs/job";
import { JobEngine as Engine, type JobReport } from "@berth/records/jobs/job-engine";
import type { GuestHosts } from "@berth/records/jobs/job-runner";
import { reasonOf } from "@berth/runtime/agent-error";
import type { FleetAccess } from "../../commands/fleet-access.ts";
import type { TaskDependencies } from "../../commands/shared/task-context.ts";
import type { HostContext } from "../../core/host-context.ts";
import type { Caller } from "../../core/rpc.ts";
import type { Service } from "../../core/service.ts";
import { promiseOf, realTimers } from "../../core/tasks.ts";
import { hasQuorum, refusal } from "../../operations/host-checks.ts";
import type { SnapshotSource } from "../../operations/operations.ts";
import type { AgentSnapshot } from "../../status/agent-snapshot.ts";
import { shortId } from "../../status/items/job-items.ts";
import { guestItemsByName } from "../../status/views/fleet-guests.ts";
import { reachabilityByHost } from "../../status/views/reachability.ts";
import { abandonedStep } from "./abandoned-step.ts";
import type { jobCalls } from "./job-calls.ts";
import { failureOf, type GuestJob, type JobStep } from "./job-schema.ts";
import type { JobStore } from "./job-store.ts";
import { JobTurn, type StepHandler } from "./job-turn.ts";
import { type JobPusher, policySteps } from "./policy-steps.ts";
import { powerSteps } from "./power-steps.ts";
import { taskStep } from "./task-step.ts";

interface Dependencies extends TaskDependencies, Pick<HostContext, "clock"> {
  readonly machine: Host;
  readonly fleet: FleetAccess;
  readonly rpc: TaskDependencies["rpc"] & Caller<typeof jobCalls>;
  readonly jobStore: JobStore;
  readonly jobSigning: JobPusher;
  readonly guestTasks: { forgetSizes(): void };
}

export class JobEngine implements Service {
  readonly #deps: Dependencies;
  readonly #engine: Engine<GuestJob>;
  /** The last turn at each unfinished job. */
  readonly #turns = new Map<string, JobTurn>();
  readonly #problems = new Map<string, string>();

  constructor(deps: Dependencies, source: SnapshotSource) {
    const { home, agent, clock, machine, protocol, jobStore, rpc } = deps;
    const { replica, journal, peers } = jobStore;
    const tools = new JobToolList(agent.runDir);
    this.#deps = deps;
    this.#engine = new Engine({
      self: home.self,
      rules: jobRules,
      timers: realTimers,
      replica,
      journal,
      peers,
      tools,
      failureOf,
      claims: machine,
      now: () => clock.now(),
      notify: (event) => protocol.handle(event),
      survey: () => {
        const snapshot = source.snapshot();
        const hostsOf = (guest: string) => this.#hostsOf(guest, snapshot);
        return { hasQuorum: hasQuorum(snapshot), isReady: deps.domains.observation !== undefined, hostsOf };
      },
      stepsOf: (turn) => {
        const steps = new JobTurn(turn, (step) => this.#handlerOf(turn.job, step), tools);
        this.#turns.set(turn.job.id, steps);
        return steps.ports;
      },
      report: (report) => this.#log(report),
    });
    rpc.register({
      read: (_from, { id }) => ({
        ...replica.entries.get(id),
        progress: this.#engine.mayBeWorking(id) ? (this.#turns.get(id)?.progress ?? {}) : undefined,
      }),
      endedRun: (_from, { host }) => ({ run: machine.endedRunOf(host) }),
    });
  }

  /** Resolves once the new job is stored. @throws AgentError REFUSED */
  begin(proposed: GuestJob): Promise<GuestJob> {
    return promiseOf(this.#engine.begin(proposed));
  }

  cancel(id: string): void {
    this.#engine.cancel(id);
  }

  tick(): void {
    const { unfinished } = this.#deps.jobStore.replica;
    for (const notes of [this.#turns, this.#problems])
      for (const id of notes.keys()) if (!unfinished.some((job) => job.id === id)) notes.delete(id);
    this.#engine.tick();
  }

  stop(): void {
    this.#engine.stop();
  }

  #handlerOf(job: GuestJob, { kind, task, guest }: JobStep): StepHandler {
    const { fleet, jobSigning } = this.#deps;
    const { taskHost } = job;
    if (task !== undefined && taskHost !== undefined) return abandonedStep(taskHost);
    const handlers = { ...powerSteps(fleet), ...policySteps(fleet, jobSigning) };
    const handler = task === undefined ? handlers[kind as keyof typeof handlers] : taskStep(this.#deps, task);
    return {
      ...handler,
      perform: async (turn) => {
        if (guest === undefined && kind !== "start" && !turn.job.hasBegun) this.#requireSameGuest(job);
        await handler.perform(turn);
      },
    };
  }

  /** A push can give the name to another guest while the job waits. */
  #requireSameGuest(job: GuestJob): void {
    const name = guestOf(job);
    const meaning = this.#deps.startCheck.meaningOf(name);
    const isPromised = this.#deps.backups.guest(name) !== undefined;
    // After a rename's edit, its old name is free.
    if (job.guestId === undefined || job.steps.slice(0, job.at).some(({ edit }) => edit?.kind === "rename")) return;
    if (
      meaning.is === "known" ? meaning.guest.id !== job.guestId : isPromised && this.#deps.startCheck.isSuccessor(name)
    )
      throw refusal(`${name} is another guest than the command was given for`, "Repeat the command.");
  }

  #hostsOf(guest: string, snapshot: AgentSnapshot): GuestHosts {
    const candidates = [...reachabilityByHost(snapshot).values()]
      .filter(({ isReachable }) => isReachable)
      .flatMap(({ host, member }) => (member?.hypervisor && member.role !== "observer" ? host : []));
    const recordedBy = (this.#deps.records.get(guest) ?? this.#deps.backups.formerGuest(guest))?.host;
    return {
      candidates,
      owner: guestItemsByName(snapshot).get(guest)?.[0]?.owner ?? undefined,
      home: candidates.find((host) => versionHost(host) === recordedBy),
    };
  }

  #log(report: JobReport<GuestJob>): void {
    const { home, eventLog, guestTasks } = this.#deps;
    if (report.kind === "problem") {
      const text = `job ${shortId(report)} does not continue on this host now: ${reasonOf(report.error)}`;
      if (this.#problems.get(report.id) !== text) eventLog.write({ level: "info", code: "JOB", text });
      this.#problems.set(report.id, text);
      return;
    }
    const { job } = report;
    const { phase, waitsFor, failure } = job;
    const guest = guestOf(job);
    const name = `job ${shortId(job)}, \`berth ${job.command}\``;
    const inform = (text: string) => eventLog.write({ level: "info", code: "JOB", guest, command: job.command, text });
    if (report.kind !== "turn-ends") {
      inform(report.kind === "begins" ? `${name}, begins` : `${home.self} continues ${name}`);
      return;
    }
    guestTasks.forgetSizes();
    if (phase === "done") inform(`${name}, is done`);
    else if (isFinished(job)) {
      const text = `${name}, ${phase === "undone" ? "is undone" : "failed"}: ${failure?.message}`;
      eventLog.write({ level: "warning", code: "ACT_FAILED", guest, text });
    } else if (waitsFor !== report.before.waitsFor) inform(`${name}, waits: ${waitsFor}`);
  }
}
