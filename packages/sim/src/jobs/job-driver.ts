/** Gives the shipped job engine of one agent run its disk, connections and timers. It decides nothing itself. */
import { type DurableRecord, jobRules, majority } from "@berth/claims";
import { fetchUnfinished } from "@berth/records/jobs/job-copies";
import { JobEngine, type JobReport } from "@berth/records/jobs/job-engine";
import { JobJournal } from "@berth/records/jobs/job-journal";
import type { JobPeers } from "@berth/records/jobs/job-peers";
import { JobReplica } from "@berth/records/jobs/job-replica";
import { firstVoterRecord, JobVoter, type VoterRecord } from "@berth/records/jobs/job-voter";
import { Refusal } from "@berth/records/refusal";
import { attempt, immediately, run, type Task } from "@berth/records/task";
import { PortCalls } from "../data/port-calls.ts";
import type { HostPorts } from "../host/host-ports.ts";
import type { SimulatedJob } from "./commands.ts";
import { JobCalls, type JobNotice } from "./job-calls.ts";
import { jobFiles, jobKey, voterKey } from "./job-files.ts";
import type { JobObserver } from "./job-observer.ts";
import { JobSteps, type StepAgent } from "./job-steps.ts";

const tickMs = 1_000;
const timeoutMs = { short: 3_000, long: 20_000 };

export class JobDriver {
  readonly replica: JobReplica<SimulatedJob>;
  readonly #agent: StepAgent;
  readonly #ports: HostPorts;
  readonly #oracle: JobObserver;
  readonly #timers: PortCalls["timers"];
  readonly #calls: JobCalls<JobDriver>;
  readonly #peers: JobPeers<SimulatedJob>;
  readonly #voter: JobVoter<SimulatedJob>;
  readonly #engine: JobEngine<SimulatedJob>;

  constructor(agent: StepAgent, ports: HostPorts, oracle: JobObserver) {
    const { machine, core } = agent;
    const { identity: self, node, disk, tools } = machine;
    const portCalls = new PortCalls(agent, ports);
    const { timers } = portCalls;
    const write = (key: string, value: unknown): Task => portCalls.wait((done) => disk.write([{ key, value }], done));
    const rules = ports.builds.jobs ?? jobRules;
    const now = () => machine.now();
    this.#agent = agent;
    this.#ports = ports;
    this.#oracle = oracle;
    this.#timers = timers;
    this.#calls = new JobCalls<JobDriver>({
      self,
      timers,
      server: this,
      isConnected: (host) => ports.connectedPeers(node).includes(host),
      send: (to, notice) => ports.notify(node, to, notice),
    });
    this.#peers = this.#peerCalls();
    const entries = jobFiles(disk).flatMap(([, entry]) => entry ?? []);
    this.replica = new JobReplica(entries, (entry) => write(jobKey(entry.job.id), entry));
    const common = { self, rules, timers, replica: this.replica, peers: this.#peers };
    const summary = () => core.summary(now());
    this.#voter = new JobVoter(
      { ...common, summary, persist: (record) => write(voterKey, record) },
      this.#openRecord(),
    );
    tools.killAll();
    this.#engine = new JobEngine({
      ...common,
      journal: new JobJournal({ ...common, voter: this.#voter, config: () => summary().config }),
      claims: core,
      tools,
      now,
      notify: (event) => agent.handle(event),
      survey: () => this.#survey(),
      stepsOf: (turn) => new JobSteps(turn, agent, portCalls, oracle),
      failureOf: (error) => this.#failureOf(error),
      report: (report) => this.#log(report),
    });
  }

  start(): void {
    const tick = (): void => {
      this.#voter.catchUp();
      this.#engine.tick();
      this.#timers.after(tickMs, tick);
    };
    this.#timers.after(tickMs, tick);
  }

  begin(job: SimulatedJob): void {
    run(this.#engine.begin(job), (outcome) => {
      if (!outcome.ok) this.#log({ kind: "problem", id: job.id, error: outcome.error });
    });
  }

  onPeerUp(host: string): void {
    const ports = { self: this.#agent.machine.identity, replica: this.replica, peers: this.#peers };
    this.#agent.whenAwake(() => run(attempt(fetchUnfinished(ports, host))));
  }

  onPeerDown(host: string): void {
    this.#agent.whenAwake(() => this.#calls.onPeerDown(host));
  }

  onNotice(from: string, notice: JobNotice): void {
    this.#agent.whenAwake(() => this.#calls.onNotice(from, notice as JobNotice<JobDriver>));
  }

  #openRecord(): VoterRecord {
    const { disk, configFile } = this.#agent.machine;
    const damaged = jobFiles(disk).flatMap(([key, entry]) => (entry === null ? { key, value: undefined } : []));
    const stored = disk.records.get(voterKey) as VoterRecord | undefined;
    if (stored !== undefined && damaged.length === 0) return stored;
    const durable = ["config", "voter-active"].flatMap((key) => (disk.records.get(key) as DurableRecord) ?? []);
    const record: VoterRecord =
      damaged.length > 0 ? { version: 1, hasLostJobs: true } : firstVoterRecord(durable, configFile);
    disk.write([{ key: voterKey, value: record }, ...damaged], () => {});
    return record;
  }

  #peerCalls(): JobPeers<SimulatedJob> {
    const { identity } = this.#agent.machine;
    const ask = <Value>(host: string, ms: number, answer: (peer: JobDriver) => Value) =>
      this.#calls.call(host, ms, (peer) => immediately(() => answer(peer)));
    return {
      hosts: () => this.#ports.members().flatMap(({ host }) => (host === identity ? [] : host)),
      vote: (host, job, promise) => this.#calls.call(host, timeoutMs.long, (peer) => peer.#voter.vote(job, promise)),
      read: (host, id) =>
        ask(host, timeoutMs.short, (peer) => ({
          ...peer.replica.entries.get(id),
          mayBeWorking: peer.#engine.mayBeWorking(id),
        })),
      unfinished: (host) => ask(host, timeoutMs.long, (peer) => peer.replica.unfinished.map(({ id }) => id)),
      list: (host, afterId) => ask(host, timeoutMs.long, (peer) => peer.#voter.list(afterId)),
      endedRun: (voter, host) => ask(voter, timeoutMs.short, (peer) => peer.#agent.core.endedRunOf(host)),
    };
  }

  #survey() {
    const { machine, core } = this.#agent;
    const reached = [machine.identity, ...this.#ports.connectedPeers(machine.node)];
    const { leaseRemainingMs, config } = core.summary(machine.now());
    const voters = config.voters.filter(({ host }) => reached.includes(host));
    const candidates = this.#ports
      .members()
      .flatMap(({ host, hypervisor }) => (hypervisor && reached.includes(host) ? host : []));
    return {
      hasQuorum: leaseRemainingMs > 0 || voters.length >= majority(config.voters.length),
      isReady: machine.hypervisor.libvirtdUp,
      hostsOf: (guest: string) => ({
        candidates,
        owner: core.guest(guest)?.claim?.owner ?? undefined,
        home: undefined,
      }),
    };
  }

  /** A type error is a bug, which the engine would otherwise take for a failed step. */
  #failureOf(error: unknown) {
    if (error instanceof TypeError) this.#ports.coreThrew(this.#agent.machine.name, error);
    return { code: error instanceof Refusal ? "REFUSED" : "OPERATION_FAILED", message: (error as Error).message };
  }

  #log(report: JobReport<SimulatedJob>): void {
    const { name } = this.#agent.machine;
    if (report.kind === "problem") {
      this.#ports.log(name, `job ${report.id} does not continue here: ${this.#failureOf(report.error).message}`);
      return;
    }
    const { job } = report;
    if (report.kind === "turn-ends") this.#oracle.turnEnded(job);
    const result = job.waitsFor === undefined ? `is ${job.phase}` : `waits: ${job.waitsFor}`;
    if (report.kind !== "turn-ends") this.#ports.log(name, `job ${job.id} ${report.kind} here`);
    else if (job.waitsFor === undefined || job.waitsFor !== report.before.waitsFor)
      this.#ports.log(name, `job ${job.id} ${result}`);
  }
}
