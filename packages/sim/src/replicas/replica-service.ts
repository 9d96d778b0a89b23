/** Simulates the replica service in `packages/agent/src/storage`. Both use `Replicas` for their decisions. */
import { type Host, type RecordedReplicas, type ReplicaEvidence, Replicas, type StartObstacle } from "@berth/claims";
import { immediately, type Task } from "@berth/records/task";
import type { StateRecord } from "../data/state-record.ts";
import type { HostPorts, ProcessHost } from "../host/host-ports.ts";
import type { HandlerResult, Mirror, Replica } from "./mirror.ts";

interface Agent {
  readonly machine: ProcessHost;
  readonly core: Host;
  whenAwake(work: () => void): void;
}

interface Records {
  held(guest: string): StateRecord | undefined;
  /** Updates the replica state in a guest's record. `find` runs in the queue of record changes. */
  amend(guest: string, find: (found: (replicas: readonly RecordedReplicas[]) => void) => void, next: () => void): void;
}

/** These timings match the real agent's. */
const pollMs = 2_000;
const confirmMs = 10_000;
const promotionMs = 30_000;
const releaseMs = 250;
/** Age of an observation with the flaw `observesOutsideQueue`. */
const outdatedMs = 3_000;

export class ReplicaService {
  readonly #agent: Agent;
  readonly #ports: HostPorts;
  readonly #records: Records;
  readonly #accepted = new Set<string>();
  /** Guests that are between their start check and the hypervisor's response. */
  readonly #starting = new Set<string>();
  /** Guests that are being promoted, each with whether its start may use stale data. */
  readonly #promoting = new Map<string, boolean>();
  readonly #busy = new Set<string>();

  constructor(agent: Agent, ports: HostPorts, records: Records) {
    this.#agent = agent;
    this.#ports = ports;
    this.#records = records;
  }

  start(): void {
    for (const mirror of this.#ports.mirrors.values()) {
      const replica = mirror.on(this.#agent.machine.node);
      if (replica === undefined) continue;
      this.#every(pollMs, () => this.#poll(mirror, replica));
      this.#every(releaseMs, () => replica.isPrimary && !this.#isInUse(mirror.guest) && mirror.demote(replica));
    }
  }

  accept(guest: string): void {
    this.#accepted.add(guest);
  }

  of(guest: string): Replicas {
    const { core, machine } = this.#agent;
    const { config, leaseRemainingMs } = core.summary(machine.now());
    const context = { self: machine.identity, config, hasLease: leaseRemainingMs > 0, view: core.guest(guest) };
    return new Replicas({ ...context, held: this.#records.held(guest) }, this.#ports.builds.replicas);
  }

  obstacle(guest: string): StartObstacle | undefined {
    const { node, hypervisor } = this.#agent.machine;
    const mirror = this.#ports.mirrors.get(guest);
    if (mirror === undefined || mirror.spec.oldReleaseOn === node || hypervisor.processes.has(guest)) return undefined;
    const replica = mirror.on(node);
    if (replica === undefined) return { guest, why: "its disk is missing" };
    if (this.#records.held(guest) === undefined || this.#accepted.has(guest)) return undefined;
    const why = this.of(guest).startObstacle(guest, mirror.observe(replica));
    return why === undefined ? undefined : { guest, why };
  }

  /** Checks the replica, promotes it, and checks again. If the start is refused, `next` gets the reason. */
  admit(guest: string, next: (refusal?: string) => void): void {
    const mirror = this.#ports.mirrors.get(guest);
    const replica = mirror?.on(this.#agent.machine.node);
    if (mirror === undefined || replica === undefined) {
      next(mirror && "its disk is missing");
      return;
    }
    const isWaived = this.#accepted.has(guest);
    const obstacle = this.of(guest).startObstacle(guest, mirror.observe(replica));
    if (obstacle !== undefined && !isWaived) {
      next(obstacle);
      return;
    }
    if (isWaived) mirror.acknowledged = Math.min(mirror.acknowledged, replica.generation);
    let isOver = false;
    const end = (refusal?: string): void => {
      if (isOver) return;
      isOver = true;
      this.#promoting.delete(guest);
      if (refusal !== undefined) this.#starting.delete(guest);
      next(refusal);
    };
    this.#starting.add(guest);
    this.#promoting.set(guest, isWaived || this.#ports.flaws.trustsSecondary === true);
    this.#after(promotionMs, () => end("its promotion did not finish"));
    mirror.promote(replica, (isPrimary) =>
      this.#agent.whenAwake(() => {
        if (isPrimary && !isOver) this.#confirmStart(mirror, replica, isWaived, end);
        else end("its replica cannot be promoted");
      }),
    );
  }

  onStartEnded(guest: string, hasStarted: boolean): void {
    this.#starting.delete(guest);
    if (hasStarted) this.#accepted.delete(guest);
  }

  fencePeer(guest: string): Task<{ readonly kind: HandlerResult }> {
    return immediately(() => ({ kind: this.#fencePeer(guest) }));
  }

  #fencePeer(guest: string): HandlerResult {
    const { core, machine } = this.#agent;
    const view = core.guest(guest);
    if (view?.owned !== true && this.#ports.flaws.marksUnclaimed !== true) {
      const isUnclaimed = machine.hypervisor.processes.has(guest) && this.#records.held(guest) === undefined;
      return view?.arrival !== undefined || view?.phase === "adopting" || isUnclaimed ? "pending" : "refused";
    }
    const replicas = this.of(guest);
    if (replicas.isConfirmed(guest)) return "recorded";
    const evidence = this.#evidence(guest);
    if (replicas.mayRecord && replicas.mark(guest, evidence) === undefined)
      return this.#promoting.has(guest) || evidence.isRunning || view?.phase !== "starting" ? "refused" : "pending";
    this.#once(`mark ${guest}`, (done) =>
      this.#records.amend(guest, (found) => found(listOf(this.of(guest).mark(guest, this.#evidence(guest)))), done),
    );
    return "pending";
  }

  #confirmStart(mirror: Mirror, replica: Replica, isWaived: boolean, end: (refusal?: string) => void): void {
    const { guest } = mirror;
    const wait = (untilMs: number): void => {
      const replicas = this.of(guest);
      if (replicas.isConfirmed(guest)) end();
      else if (!replicas.mayRecord || this.#ports.queue.nowMs >= untilMs) end("no quorum has recorded its replica");
      else this.#after(20, () => wait(untilMs));
    };
    let isPeerInSync = false;
    const find = (found: (replicas: readonly RecordedReplicas[]) => void): void => {
      const [observed, replicas] = [mirror.observe(replica), this.of(guest)];
      const isCleared = replicas.promoted(observed) || (isWaived && observed.isUpToDate);
      isPeerInSync = observed.isPeerInSync;
      found(listOf(replicas.observe(guest, observed, { isRunning: false, isCleared })));
    };
    this.#records.amend(guest, find, () => {
      const obstacle = this.of(guest).obstacle(guest);
      if (obstacle !== undefined || isPeerInSync) end(obstacle);
      else wait(this.#ports.queue.nowMs + confirmMs);
    });
  }

  #poll(mirror: Mirror, replica: Replica): void {
    const { guest } = mirror;
    mirror.reconnect(replica, !this.#isInUse(guest) && this.of(guest).mayDiscard(guest));
    if (this.#promoting.has(guest) || this.#records.held(guest) === undefined) return;
    if (this.#agent.core.guest(guest)?.owned !== true) return;
    const early = this.#ports.flaws.observesOutsideQueue === true ? mirror.observe(replica) : undefined;
    const find = (found: (replicas: readonly RecordedReplicas[]) => void): void => {
      const seen = early ?? mirror.observe(replica);
      const observed = this.#ports.flaws.clearsEarly === true ? { ...seen, isPeerInSync: true } : seen;
      const toolMs = this.#ports.random.between(5, 50);
      this.#after(toolMs, () => found(listOf(this.of(guest).observe(guest, observed, this.#evidence(guest)))));
    };
    this.#once(`poll ${guest}`, (done) =>
      this.#after(early === undefined ? 0 : outdatedMs, () => this.#records.amend(guest, find, done)),
    );
  }

  #evidence(guest: string): ReplicaEvidence {
    const { core, machine } = this.#agent;
    const isRunning = machine.hypervisor.processes.has(guest) && core.guest(guest)?.hasStaleCopy !== true;
    return { isRunning, isCleared: this.#promoting.get(guest) === true };
  }

  #isInUse(guest: string): boolean {
    const { core, machine } = this.#agent;
    const { hypervisor } = machine;
    const isHere = hypervisor.processes.has(guest) || hypervisor.isBusyWith(guest) || !hypervisor.libvirtdUp;
    return isHere || this.#starting.has(guest) || core.guest(guest)?.arrival !== undefined;
  }

  #once(key: string, work: (done: () => void) => void): void {
    if (this.#busy.has(key)) return;
    this.#busy.add(key);
    work(() => this.#busy.delete(key));
  }

  #after(ms: number, work: () => void): void {
    this.#ports.queue.after(ms, () => this.#agent.whenAwake(work), undefined);
  }

  #every(ms: number, work: () => void): void {
    this.#after(ms, () => {
      work();
      this.#every(ms, work);
    });
  }
}

function listOf(pair: RecordedReplicas | undefined): RecordedReplicas[] {
  return pair === undefined ? [] : [pair];
}
