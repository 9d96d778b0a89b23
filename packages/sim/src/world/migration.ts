import type { Action } from "@berth/claims";
import { reasonOf } from "@berth/model/reason-of";
import type { Acquire } from "@berth/records/start/start-check";
import { type Outcome, response, run, type Task } from "@berth/records/task";
import type { GuestData } from "../data/guest-data.ts";
import type { AgentProcess } from "../host/agent-process.ts";
import type { GuestProcess } from "../host/guest-process.ts";
import type { MigrationOutcome } from "../host/host-ports.ts";
import type { Machine } from "../host/machine.ts";
import { drbdDevice } from "../replicas/drbd-host.ts";
import type { Prng } from "../time/prng.ts";
import type { Fleet } from "./fleet.ts";

/**
 * Simulates one live migration, as two agents and their hypervisors perform it.
 *
 * Each phase takes time, and needs both hosts and the link between them. A phase that is blocked for five seconds fails
 * the migration. As in libvirt, the source then resumes regardless of who paused it meanwhile, and a copy that was
 * already complete stays at the destination.
 */
const phases = ["offer", "prepare", "copy", "last round", "answer"] as const;
type Phase = (typeof phases)[number];

/**
 * Duration of each phase with steady timing; otherwise it is random, up to twice as long. The last two are
 * unrealistically long, so that faults hit them.
 */
const durationsMs: Readonly<Record<Phase, number>> = {
  offer: 100,
  prepare: 400,
  copy: 3_000,
  "last round": 300,
  answer: 200,
};
const timeoutMs = 5_000;
const pollMs = 50;

export class Migration {
  readonly #fleet: Fleet;
  readonly #random: Prng;
  readonly #action: Extract<Action, { kind: "move" }>;
  readonly #from: Machine;
  readonly #to: Machine;
  readonly #agents: readonly (AgentProcess | undefined)[];
  readonly #source: GuestProcess | undefined;
  readonly #ended: (end: MigrationOutcome) => void;
  #phase = 0;
  #dueMs = 0;
  #ticket: string | undefined;
  #copy: GuestProcess | undefined;
  #isCanceled = false;
  #sleptMs = Number.NEGATIVE_INFINITY;
  #wasRunning = false;
  /** Of the guest's replicated disk, at the destination. */
  #acquisition: Outcome<void> | undefined;
  #isAcquiring = false;
  #isPreparing = true;
  #onPrepared: (() => void) | undefined;

  constructor(
    fleet: Fleet,
    random: Prng,
    from: Machine,
    action: Extract<Action, { kind: "move" }>,
    ended: (end: MigrationOutcome) => void,
  ) {
    this.#fleet = fleet;
    this.#random = random;
    this.#action = action;
    this.#from = from;
    this.#to = fleet.machineNamed(action.to) ?? from;
    this.#agents = [from.agent, this.#to.agent];
    this.#source = from.hypervisor.processes.get(action.guest);
    this.#ended = ended;
    this.#begin("offer");
  }

  cancel(): void {
    this.#isCanceled = true;
  }

  #begin(phase: Phase): void {
    const { queue, spec } = this.#fleet;
    this.#dueMs = queue.nowMs + durationsMs[phase] * (spec.timing === "steady" ? 1 : this.#random.between(0, 2));
    if (phase !== "offer") this.#fleet.log(this.#from.name, `migration of ${this.#action.guest}: ${phase}`);
    if (phase === "prepare") this.#acquireDisks();
    this.#schedulePoll();
  }

  #acquireDisks(): void {
    const { guest } = this.#action;
    const keeper = this.#to.agent?.records?.machines.diskKeeper;
    if (keeper === undefined || !this.#fleet.oracle.replicas.has(guest)) return;
    this.#isAcquiring = true;
    run(
      keeper.use(guest, "migration", (acquire) => this.#prepare(acquire)),
      (outcome) => {
        this.#isAcquiring = false;
        this.#acquisition = outcome;
      },
    );
  }

  /** As in the agent, the disks count as being prepared until the destination's process has opened them. */
  *#prepare(acquire: Acquire): Task {
    yield* acquire(drbdDevice(this.#action.guest));
    this.#isAcquiring = false;
    if (!this.#isPreparing) return;
    yield* response((respond) => {
      this.#onPrepared = () => this.#agents[1]?.whenAwake(respond);
    });
  }

  #endPreparation(): void {
    if (this.#isPreparing) this.#onPrepared?.();
    this.#isPreparing = false;
  }

  #schedulePoll(): void {
    this.#fleet.queue.after(pollMs, () => this.#poll(), undefined);
  }

  #poll(): void {
    const source = this.#source;
    const lateMs = this.#fleet.queue.nowMs - this.#dueMs;
    const broken = this.#broken() ?? (lateMs >= timeoutMs ? "the link timed out" : undefined);
    if (this.#from.frozen) this.#sleptMs = this.#fleet.queue.nowMs;
    if (this.#from.frozen) this.#schedulePoll();
    else if (broken !== undefined || source === undefined) this.#fail(broken ?? "the guest is off");
    else if (lateMs < 0 || !this.#isLinked() || this.#isAcquiring) this.#schedulePoll();
    else {
      const failure = this.#finish(phases[this.#phase++] ?? "answer", source);
      const next = phases[this.#phase];
      if (failure !== undefined) this.#fail(failure);
      else if (next !== undefined) this.#begin(next);
    }
  }

  #broken(): string | undefined {
    const { guest } = this.#action;
    if (this.#isCanceled) return "the migration was canceled";
    if (this.#agents.some((agent) => agent?.alive !== true)) return "an agent has exited";
    if (!this.#from.hypervisor.libvirtdUp || !this.#to.hypervisor.libvirtdUp)
      return "libvirtd is down on one of the hosts";
    if (this.#from.hypervisor.processes.get(guest) !== this.#source || this.#source?.unkillable === true)
      return "the source process is gone";
    if (this.#source?.isFrozen === true) return "the source process is frozen";
    return this.#copy !== undefined && this.#to.hypervisor.processes.get(guest) !== this.#copy
      ? "the destination process is gone"
      : undefined;
  }

  #isLinked(): boolean {
    const { network } = this.#fleet;
    const [from, to] = [this.#from, this.#to];
    return (
      from.isResponsive && to.isResponsive && network.reaches(from.node, to.node) && network.reaches(to.node, from.node)
    );
  }

  /** Completes a phase. Returns the reason if it failed. */
  #finish(phase: Phase, source: GuestProcess): string | undefined {
    const [from, to] = [this.#from, this.#to];
    if (phase === "offer") return this.#offer(source);
    if (phase !== "answer" && to.agent?.core.guest(source.guest)?.arrival?.ticket !== this.#ticket)
      return "the destination no longer expects the guest";
    switch (phase) {
      case "prepare":
        if (this.#acquisition?.ok === false) return reasonOf(this.#acquisition.error);
        if (!this.#removeLeftovers(source.guest)) return "another domain has the guest's name or UUID";
        this.#copy = to.hypervisor.receive(source);
        this.#endPreparation();
        if (this.#copy === undefined) return "the destination cannot create a process";
        this.#data()?.receive(from.node, source, this.#copy);
        source.isMoving = true;
        this.#wasRunning = !source.paused;
        break;
      case "copy":
        from.hypervisor.setPaused(source, true);
        break;
      case "last round":
        if (!source.paused || from.storage.lostMs !== undefined || !from.storage.letGo(source))
          return "the guest's storage does not respond";
        Object.assign(this.#copy ?? {}, {
          isMoving: false,
          copiedAfter: source.executions,
          pausedManually: source.pausedManually,
        });
        if (this.#copy !== undefined) this.#data()?.migrate(from.node, source, to.node, this.#copy);
        break;
      case "answer":
        this.#keepReceipt();
        from.hypervisor.end(source, "move");
        this.#data()?.replaceFirmware(from.node, undefined);
        this.#end({ outcome: "done" });
    }
    to.agent?.observe();
    return undefined;
  }

  /** The destination undefines the domains that a record has superseded. Returns false if another one remains. */
  #removeLeftovers(name: string): boolean {
    const [{ data: guests }, data, { node, agent, hypervisor }] = [this.#fleet, this.#data(), this.#to];
    if (data === undefined || !guests.isReused(name) || hypervisor.processes.has(name)) return true;
    for (const domain of agent?.records?.machines.startCheck.leftovers(name).superseded ?? [])
      guests.undefine(node, domain.name);
    if (guests.conflicts(node, name, data).length > 0) return false;
    guests.claimDomain(node, name, data);
    return true;
  }

  /** Stands for the disk ledger, from which the destination learns that the source has set its disk aside. */
  #keepReceipt(): void {
    const [data, { node, agent }] = [this.#data(), this.#to];
    const image = this.#copy && data?.imageOf(node, this.#copy);
    const record = agent?.records?.machines.startCheck.recordOf(this.#action.guest);
    if (data !== undefined && image?.isShared === false && record !== undefined)
      data.on(node).received = { image, host: record.host, epoch: record.epoch };
  }

  #data(): GuestData | undefined {
    return this.#fleet.data.on(this.#from.node, this.#action.guest);
  }

  #offer(source: GuestProcess): string | undefined {
    const mirror = this.#fleet.oracle.replicas.get(source.guest)?.mirror;
    if (mirror !== undefined && mirror.on(this.#to.node) === undefined) return "the destination has no replica";
    if (this.#data()?.canReceive(this.#from.node, source, this.#to.node) === false)
      return "the guest cannot run on the destination";
    const { guest, pausedByHand = false } = this.#action;
    const { agent } = this.#to;
    const from = this.#from.identity;
    const refusal = agent?.core.refusesArrival(guest, from, this.#to.now());
    if (refusal !== undefined) return refusal;
    agent?.handle({ kind: "arrival", guest, from, pausedByHand });
    this.#ticket = agent?.core.guest(guest)?.arrival?.ticket;
    return this.#ticket === undefined ? "the destination issued no ticket" : undefined;
  }

  #fail(reason: string): void {
    const { hypervisor, storage } = this.#from;
    const source = this.#source;
    if (this.#copy?.isMoving === true) this.#to.hypervisor.end(this.#copy, "move");
    if (source?.isMoving === true) {
      source.isMoving = false;
      // Like any guest of a host that has just woken, the source runs until the dead-man's next poll.
      source.resumedAtWake = this.#fleet.queue.nowMs - this.#sleptMs <= 2 * pollMs;
      if (this.#wasRunning && hypervisor.libvirtdUp && !source.unkillable && storage.reopen(source))
        hypervisor.setPaused(source, false);
    }
    this.#end({ outcome: "failed", reason });
  }

  #end(end: MigrationOutcome): void {
    this.#endPreparation();
    const ticket = this.#ticket;
    const failed = end.outcome === "failed" && this.#agents[0]?.alive === true && this.#isLinked();
    if (ticket !== undefined)
      this.#agents[1]?.handle({ kind: "arrival-over", guest: this.#action.guest, ticket, failed });
    this.#ended(ticket === undefined ? end : { ...end, ticket });
  }
}
