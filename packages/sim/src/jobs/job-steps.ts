/**
 * Models what the steps of jobs do, and reports it to the oracle. A step works through a tool, through a block job in
 * the guest's process, or while the guest is paused. The steps' own order of changes has its tests in `records`.
 */

import type { Host, HostEvent } from "@berth/claims";
import { currentStep, isExclusive, type StepKind, stepTraits } from "@berth/records/jobs/job";
import type { Recovery } from "@berth/records/jobs/job-run";
import type { JobTurn, StepPorts } from "@berth/records/jobs/job-turn";
import { sleep, type Task } from "@berth/records/task";
import type { PortAgent, PortCalls } from "../data/port-calls.ts";
import { PortError } from "../data/port-error.ts";
import type { GuestProcess } from "../host/guest-process.ts";
import type { CallResult } from "../host/hypervisor.ts";
import type { SimulatedJob } from "./commands.ts";
import type { JobObserver } from "./job-observer.ts";

export interface StepAgent extends PortAgent {
  readonly core: Host;
  handle(event: HostEvent): void;
  whenStored(done: () => void): void;
}

/** The steps that need a running guest, with what each does to its process. */
const onProcess: Readonly<Partial<Record<StepKind, { readonly copies?: true; readonly pauses?: true }>>> = {
  "move-disk": { copies: true, pauses: true },
  "delete-snapshot": { copies: true },
  "revert-snapshot": { pauses: true },
};

const pollMs = 100;
const cleanUpMs = 300;
const waitLimitMs = 30_000;

export class JobSteps implements StepPorts {
  readonly #turn: JobTurn<SimulatedJob>;
  readonly #agent: StepAgent;
  readonly #calls: PortCalls;
  readonly #oracle: JobObserver;

  constructor(turn: JobTurn<SimulatedJob>, agent: StepAgent, calls: PortCalls, oracle: JobObserver) {
    this.#turn = turn;
    this.#agent = agent;
    this.#calls = calls;
    this.#oracle = oracle;
  }

  *perform(): Task {
    const kind = currentStep(this.#turn.job) as StepKind;
    const { copies, pauses } = onProcess[kind] ?? {};
    const process = this.#ownProcess();
    if ((copies || pauses) && process === undefined) throw new PortError("the guest is not running here");
    yield* this.#turn.begin({}, false);
    const { job } = this.#turn;
    if (!isExclusive(kind)) return yield* sleep(this.#calls.timers, pollMs);
    this.#oracle.stepBegan(job);
    if (copies && process !== undefined) {
      this.#oracle.blockJobBegan(this.#agent.machine, job, process);
      for (let leftMs = job.stepMs; leftMs > 0; leftMs -= pollMs) yield* this.#poll();
    }
    if (pauses) yield* this.#pause();
    yield* this.#tool(copies ? cleanUpMs : job.stepMs, () => this.#oracle.setEffect(job, job.at, "complete"));
    yield* this.#releaseProcess();
  }

  *recover(): Task<Recovery> {
    const { job } = this.#turn;
    const kind = currentStep(job) as StepKind;
    const isElsewhere = (this.#agent.core.guest(this.#guest)?.claim?.owner ?? this.#self) !== this.#self;
    if (isElsewhere && onProcess[kind] !== undefined && !stepTraits[kind].runsAnywhere)
      throw new PortError("it continues on the guest's host");
    // Deletions can only go forward.
    const isDone = kind === "delete-disks" || this.#oracle.effectOf(job, job.at) === "complete";
    yield* this.#tool(cleanUpMs, () => this.#oracle.setEffect(job, job.at, isDone ? "complete" : "none"));
    if (onProcess[kind] !== undefined) yield* this.#releaseProcess();
    return isDone ? "done" : "undone";
  }

  *undo(): Task {
    const { job } = this.#turn;
    yield* this.#tool(cleanUpMs, () => this.#oracle.setEffect(job, job.at - 1, "none"));
  }

  /** The steps notice both at their next check. */
  cancel(): void {}
  end(): void {}

  get #guest(): string {
    return this.#turn.job.guests[0] ?? "";
  }

  get #self(): string {
    return this.#agent.machine.identity;
  }

  #ownProcess(): GuestProcess | undefined {
    const { core, machine } = this.#agent;
    return core.owns(this.#guest) ? machine.hypervisor.processes.get(this.#guest) : undefined;
  }

  *#poll(): Task {
    yield* sleep(this.#calls.timers, pollMs);
    this.#turn.check();
  }

  *#until(problem: string, isMet: () => boolean): Task {
    for (let leftMs = waitLimitMs; !isMet(); leftMs -= pollMs) {
      if (leftMs <= 0) throw new PortError(problem);
      yield* this.#poll();
    }
  }

  /** @param effect happens when the tool completes, whether or not its agent still waits for it */
  *#tool(forMs: number, effect: () => void): Task {
    const { machine } = this.#agent;
    const { job } = this.#turn;
    this.#turn.check();
    const onExit = this.#oracle.toolBegan(machine, job);
    const isComplete = yield* this.#calls.wait<boolean>((respond) =>
      machine.tools.start(job.id, forMs, (hasCompleted) => {
        if (onExit(hasCompleted)) effect();
        respond(hasCompleted);
      }),
    );
    if (!isComplete) throw new PortError("its tool was killed");
  }

  *#pause(): Task {
    const { core, machine } = this.#agent;
    const [guest, job] = [this.#guest, this.#turn.job.id];
    yield* this.#until("the guest is not running steadily here", () => {
      this.#agent.handle({ kind: "job-pause-begins", guest, job });
      return core.jobPauses().some((pause) => pause.job === job);
    });
    yield* this.#calls.wait((respond) => this.#agent.whenStored(respond));
    this.#turn.check();
    const process = this.#ownProcess();
    if (process === undefined || process.paused) return;
    this.#oracle.pauseBegins(this.#turn.job, process);
    const result = yield* this.#calls.wait<CallResult>((respond) =>
      machine.hypervisor.call("suspend", guest, true, (answer) => {
        if (answer === "done") this.#oracle.paused(process);
        respond(answer);
      }),
    );
    if (result !== "done") throw new PortError("the guest could not be paused");
  }

  /** Ends the block job and the pause, if the process is on this host. */
  *#releaseProcess(): Task {
    const { hypervisor } = this.#agent.machine;
    const { job } = this.#turn;
    const guest = this.#guest;
    const process = hypervisor.processes.get(guest);
    if (process === undefined) return;
    yield* this.#until("libvirt is not responding", () => hypervisor.libvirtdUp && !hypervisor.isBusyWith(guest));
    const hasPaused = this.#oracle.released(job, process);
    this.#agent.handle({ kind: "job-pause-ends", guest, job: job.id, hasPaused });
  }
}
