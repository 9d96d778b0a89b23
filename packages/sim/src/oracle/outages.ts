/**
 * Checks the third guarantee: Berth terminates no guest unless instructed to or another host can run it, and pauses
 * none while its host can reach a quorum.
 *
 * A pause or termination is checked when Berth requests it, because a hypervisor call cannot be withdrawn. It needs one
 * of the causes in `outage-causes.ts`. A pause must also end once its cause has.
 */

import { grantMs, type HostEvent, type Message, type Profile } from "@berth/claims";
import type { Fault } from "../faults/faults.ts";
import type { GuestProcess } from "../host/guest-process.ts";
import type { HypervisorRequest } from "../host/hypervisor.ts";
import type { Machine } from "../host/machine.ts";
import { entryOf, memoized } from "../time/map-entry.ts";
import type { CordonOracle } from "./cordons.ts";
import { Instructions } from "./instructions.ts";
import { LostStoreOracle } from "./lost-stores.ts";
import type { ObservedFleet } from "./observed-fleet.ts";
import { causeOf, type Disruption, isShutdownRequired } from "./outage-causes.ts";
import type { CopyHistory, HostHistory, OutageEvidence } from "./outage-evidence.ts";
import { QuorumReach } from "./quorum-reach.ts";
import type { SiteOracle } from "./site.ts";
import { StandbyFailoverOracle } from "./standby-failovers.ts";
import type { StopOracle } from "./stops.ts";
import { incarnationOf } from "./stored-identity.ts";

/** Maximum time from a decision to its hypervisor request, on a host with a healthy disk. */
const decisionMs = 500;
/**
 * Time allowed for a resume, in addition to two renewals. A failed resume is retried within 4 s, and the agent first
 * needs its dead-man's heartbeat and a list of its guests.
 */
const resumeMs = 6_000;
const never = Number.NEGATIVE_INFINITY;
const ownedKey = memoized((guest: string) => `owned/${guest}`);

export class OutageOracle implements OutageEvidence {
  readonly causes: Record<string, number> = {};
  readonly fleet: ObservedFleet;
  readonly reach: QuorumReach;
  readonly stops: StopOracle;
  readonly cordons: CordonOracle;
  readonly site: SiteOracle;
  readonly #hosts = new Map<Machine, HostHistory>();
  readonly #copies = new WeakMap<GuestProcess, CopyHistory>();
  readonly #stores: LostStoreOracle;
  readonly #standbys = new StandbyFailoverOracle(this);
  #faultMs = never;
  readonly #onSample = (): void => {
    this.sample();
    this.#standbys.sample();
    this.fleet.queue.after(this.profile.renewMs / 4, this.#onSample, undefined);
  };

  constructor(fleet: ObservedFleet, stops: StopOracle, cordons: CordonOracle, site: SiteOracle) {
    this.site = site;
    this.fleet = fleet;
    this.stops = stops;
    this.cordons = cordons;
    this.reach = new QuorumReach(fleet);
    this.#stores = new LostStoreOracle(fleet);
    fleet.queue.after(0, this.#onSample, undefined);
  }

  get profile(): Profile {
    const config = this.fleet.oracle.claims.latestConfig();
    if (config === undefined) throw new TypeError("the fleet has no configuration");
    return config.profile;
  }

  host(machine: Machine): HostHistory {
    return entryOf(this.#hosts, machine, () => ({
      instructions: new Instructions(),
      claimed: new Set<string>(),
      stranded: new Set<string>(),
      startedMs: new Map<string, number>(),
      startDecidedMs: new Map<string, number>(),
      minorityFencedInc: 0,
      contestedInc: 0,
      promptMs: 0,
      stalledMs: never,
      impairedMs: never,
      kernelWritesMs: never,
    }));
  }

  copy(machine: Machine, process: GuestProcess): CopyHistory {
    let copy = this.#copies.get(process);
    if (copy === undefined) {
      const { nowMs } = this.fleet.queue;
      const times = { seenMs: nowMs, resumedMs: never, haltedMs: nowMs, justifiedMs: nowMs, rivalMs: never };
      const startedMs = process.startedManually ? undefined : this.host(machine).startedMs.get(process.guest);
      const beganMs = this.seen(process.restoredFrom)?.beganMs ?? startedMs ?? nowMs;
      copy = { machine, beganMs, ...times, isOvertaken: false, isEnding: false };
      this.#copies.set(process, copy);
    }
    return copy;
  }

  seen(process: GuestProcess | undefined): CopyHistory | undefined {
    return process && this.#copies.get(process);
  }

  namesOf(guest: string): string[] {
    const { guests } = this.fleet.spec;
    const index = guests.findIndex(({ name }) => name === guest);
    const disk = guests[index]?.twinOf ?? index;
    return guests.filter(({ twinOf }, at) => (twinOf ?? at) === disk).map(({ name }) => name);
  }

  delivered(machine: Machine, event: HostEvent): void {
    const { instructions, stranded } = this.host(machine);
    instructions.delivered(event, this.fleet.queue.nowMs);
    this.cordons.delivered(machine, event);
    if (event.kind === "start") this.host(machine).restart = undefined;
    if (event.kind !== "operator") return;
    if (event.command.kind === "restarting" && event.command.powersOff !== true)
      this.#beginRestart(machine, event.command.forMs);
    if (event.command.kind === "reset-quorum") this.stops.quorumReset();
    if (event.command.kind !== "drain") return;
    for (const { name } of this.fleet.spec.guests)
      if (!this.fleet.machines.some((other) => other !== machine && this.#isReady(other, machine, name)))
        stranded.add(name);
  }

  #beginRestart(machine: Machine, forMs: number): void {
    const { queue, machines, oracle } = this.fleet;
    const sinceMs = queue.nowMs - 2 * this.profile.renewMs;
    const config = oracle.claims.latestConfig()?.number;
    const isPrompt = machines.every((each) => this.host(each).stalledMs < sinceMs);
    if (!isPrompt || this.reach.of(machine).lostMs >= sinceMs || config !== oracle.claims.activeNumber()) return;
    if (this.#faultMs >= queue.nowMs - decisionMs) return;
    this.host(machine).restart = { fromMs: queue.nowMs, untilMs: queue.nowMs + forMs * 0.99 - decisionMs, config };
  }

  /**
   * Samples at the start of a fault, which may be over before the next regular sample. The fault may also keep a
   * stopping agent from taking its long lease.
   */
  faultBegan(fault?: Fault): void {
    const { nowMs } = this.fleet.queue;
    if (fault !== undefined) this.#standbys.faultBegan(fault);
    for (const host of this.#hosts.values()) {
      const fromMs = host.restart?.fromMs ?? never;
      if (nowMs > fromMs && nowMs < fromMs + this.profile.renewMs + decisionMs) host.restart = undefined;
    }
    this.#faultMs = nowMs;
    this.sample();
  }

  /** The standby lets its lease expire on purpose, which must lead to a failover. */
  standbyGaveUp(machine: Machine): void {
    this.reach.standbys.gaveUp(machine);
    this.#standbys.gaveUp(machine);
  }

  /** Whether the machine has been able to take the guest for so long that `peer` must know it. */
  #isReady(machine: Machine, peer: Machine, guest: string): boolean {
    const sinceMs = this.fleet.queue.nowMs - grantMs(this.profile) - resumeMs;
    const { instructions, impairedMs, stalledMs } = this.host(machine);
    const unhealthyMs = Math.max(impairedMs, stalledMs, this.reach.of(machine).lostMs, this.reach.of(peer).lostMs);
    if (unhealthyMs >= sinceMs || instructions.isDrained(sinceMs) || !this.reach.isLinked(machine, peer)) return false;
    if (this.cordons.wasEverCordonedSince(machine, sinceMs)) return false;
    const promises = instructions.promises(guest, sinceMs);
    return promises.length > 0 && promises.every(({ eligible }) => eligible) && !this.fleet.oracle.data.has(guest);
  }

  /** Called when a claim with a different owner is chosen, which completes a release of the guest. */
  changedOwner(guest: string, from: string | null): void {
    for (const machine of this.fleet.machines)
      if (machine.identity === from && !machine.hypervisor.processes.has(guest))
        this.host(machine).instructions.left(guest);
  }

  sent(from: Machine, message: Message): void {
    if (message.kind === "accept")
      for (const { guest, value } of message.values)
        if (value.owner === from.identity) this.host(from).claimed.add(guest);
    if (message.kind === "seal") this.reach.sealRequestedMs = this.fleet.queue.nowMs;
    if (message.kind === "renew") this.#contestTwins(from, message.inc);
    if (message.kind !== "fence") return;
    const { instructions, promptMs } = this.host(from);
    const mayRun = (guest: string): boolean =>
      from.hypervisor.processes.has(guest) ||
      instructions.promises(guest, promptMs - this.profile.fenceMs).some(({ eligible }) => eligible);
    for (const machine of this.fleet.machines) {
      const target = this.host(machine);
      if (machine.identity !== message.host || target.contestedInc >= message.inc) continue;
      const guests = [...target.claimed, ...machine.hypervisor.processes.keys()];
      const isWanted = guests.some((guest) => this.namesOf(guest).some(mayRun));
      if (isWanted || message.confirmedBy !== undefined) target.contestedInc = message.inc;
    }
  }

  /** A voter that admits an incarnation fences the older ones, even if another machine with that identity has one. */
  #contestTwins(from: Machine, inc: number): void {
    if (this.fleet.clones.length === 0) return;
    for (const twin of this.fleet.machines) {
      if (twin === from || twin.identity !== from.identity) continue;
      const host = this.host(twin);
      host.contestedInc = Math.max(host.contestedInc, inc - 1);
    }
  }

  executionChanged(machine: Machine, process: GuestProcess, executing: boolean): void {
    const { nowMs } = this.fleet.queue;
    const copy = this.copy(machine, process);
    copy.justifiedMs = nowMs;
    copy.haltedMs = nowMs;
    if (executing) Object.assign(copy, { isOvertaken: false, hasLostStore: false });
    const names = this.namesOf(process.guest);
    for (const other of this.fleet.machines) {
      for (const name of names) {
        const rival = other.hypervisor.processes.get(name);
        if (rival === undefined || rival === process || (rival.isMoving && rival.restoredFrom === process)) continue;
        const history = this.copy(other, rival);
        history.isOvertaken ||= !other.hypervisor.isExecuting(rival);
        history.rivalMs = nowMs;
        copy.rivalMs = nowMs;
      }
    }
  }

  /** The start sequence may wait long for storage, so the call to the hypervisor does not date the decision. */
  startBegan(machine: Machine, guest: string): void {
    const host = this.host(machine);
    host.startDecidedMs.set(guest, host.promptMs - decisionMs);
  }

  requested(machine: Machine, order: HypervisorRequest, guest: string): void {
    const process = machine.hypervisor.processes.get(guest);
    this.site.requested(machine, order, guest);
    if (order === "start") this.host(machine).startedMs.set(guest, this.fleet.queue.nowMs);
    if (process === undefined) return;
    const copy = this.copy(machine, process);
    if (order === "suspend" && process.isFrozen !== true) copy.hasLostStore ||= this.#stores.justifiesMove(machine);
    const isInKernel = process.missedFreeze === true || machine.hypervisor.hangsOn(guest);
    if (order === "kill" && isInKernel && machine.storage.usesKernelClient(guest))
      this.host(machine).kernelWritesMs = this.fleet.queue.nowMs;
    if (order === "resume") copy.resumedMs = this.fleet.queue.nowMs;
    const decidedMs = this.host(machine).startDecidedMs.get(guest);
    const isFirstResume = order === "resume" && process.executions === 0 && process.restoredFrom === undefined;
    if (isFirstResume && decidedMs !== undefined) this.stops.starting(machine, guest, decidedMs);
    if (order === "suspend" && machine.hypervisor.isExecuting(process)) this.#check("pause", order, machine, process);
    if (order === "shutdown" || order === "destroy" || order === "kill") this.#end(order, machine, process);
  }

  /** Checks a watchdog reset, which terminates every guest of the host. */
  reset(machine: Machine): void {
    for (const process of machine.hypervisor.processes.values()) this.#end("reset", machine, process);
  }

  sample(): void {
    const { machines, queue, oracle } = this.fleet;
    const { nowMs } = queue;
    const { profile } = this;
    this.reach.sample(profile);
    this.#stores.sample();
    for (const machine of machines) {
      const host = this.host(machine);
      const { disk, hypervisor } = machine;
      const isDiskSlow = disk.slowMs > 0 || disk.settledAtMs(nowMs) > nowMs + decisionMs / 5;
      if (isDiskSlow || machine.agent?.halted === true || machine.deadMan?.halted === true) host.stalledMs = nowMs;
      if (nowMs - host.stalledMs > decisionMs) host.promptMs = nowMs;
      if (!hypervisor.libvirtdUp || hypervisor.isSlow || machine.deadMan?.halted !== false) host.impairedMs = nowMs;
      if (machine.storage.lostMs !== undefined || machine.storage.isBlocked) host.impairedMs = nowMs;
      if (hypervisor.processes.size === 0) continue;
      const inc = incarnationOf(machine);
      const isLong = nowMs - this.reach.of(machine).leaseDueMs >= grantMs(profile);
      if (isLong && inc <= oracle.claims.fencedAnywhere(machine.identity)) host.minorityFencedInc = inc;
      for (const process of hypervisor.processes.values()) this.#sampleCopy(machine, process);
    }
  }

  #sampleCopy(machine: Machine, process: GuestProcess): void {
    const { machines, queue } = this.fleet;
    const { nowMs } = queue;
    const copy = this.copy(machine, process);
    const { guest } = process;
    const isRival = (other: Machine): boolean =>
      other !== machine &&
      (other.hypervisor.processes.has(guest) || (other.powered && other.disk.records.has(ownedKey(guest))));
    if (machines.some(isRival)) copy.rivalMs = nowMs;
    if (process.isFrozen === true && machine.storage.usesKernelClient(guest)) this.host(machine).kernelWritesMs = nowMs;
    // A guest that was frozen when its lease expired is surrendered without another request to the hypervisor.
    const isSurrendered = machine.surrenderedGuests.includes(guest);
    if (isSurrendered && copy.isSurrendered !== true) copy.hasLostStore ||= this.#stores.justifiesMove(machine);
    copy.isSurrendered = isSurrendered;
    // Such a guest cannot be resumed, and its release waits for its last record, however slow the disk.
    if (isSurrendered && machine.disk.recordSlowMs > 0) copy.justifiedMs = nowMs + machine.disk.recordSlowMs;
    if (process.isFrozen === true)
      copy.isEndDeferred ||= isShutdownRequired(this.#disruption("end", "kill", machine, process));
    if (machine.hypervisor.isExecuting(process) || !this.#couldResume(machine, process)) {
      copy.justifiedMs = nowMs;
      return;
    }
    const { impairedMs, stalledMs } = this.host(machine);
    const pausedMs = nowMs - Math.max(copy.justifiedMs, this.reach.of(machine).lostMs, impairedMs, stalledMs);
    if (pausedMs <= 2 * this.profile.renewMs + resumeMs) return;
    copy.justifiedMs = nowMs;
    this.#check("long pause", "suspend", machine, process);
  }

  #couldResume({ hypervisor, isPolicyBroken }: Machine, process: GuestProcess): boolean {
    if (process.executions === 0 || process.pausedManually || process.isMoving || isPolicyBroken) return false;
    if (process.unkillable || process.isDying || process.refusedSinceMs !== undefined) return false;
    return !hypervisor.isBusyWith(process.guest);
  }

  #end(order: HypervisorRequest | "reset", machine: Machine, process: GuestProcess): void {
    const source = this.seen(process.restoredFrom);
    const isLeftAtSource = source?.machine.hypervisor.processes.get(process.guest) === process.restoredFrom;
    const hasMemory = process.executions > 0 || (process.copiedAfter !== undefined && !isLeftAtSource);
    // A stuck process cannot be resumed, so the fault, not Berth, has ended that guest.
    const isLost = process.isDying || (process.unkillable && process.paused && order === "destroy");
    if (hasMemory && !isLost) this.#check("end", order, machine, process);
  }

  #disruption(
    kind: Disruption["kind"],
    order: Disruption["request"],
    machine: Machine,
    process: GuestProcess,
  ): Disruption {
    const [host, copy] = [this.host(machine), this.copy(machine, process)];
    const { nowMs } = this.fleet.queue;
    return {
      kind,
      request: order,
      machine,
      process,
      host,
      copy,
      nowMs,
      decidedMs: host.promptMs - decisionMs,
      oracle: this,
    };
  }

  #check(kind: Disruption["kind"], order: Disruption["request"], machine: Machine, process: GuestProcess): void {
    if (kind !== "long pause") this.sample();
    const copy = this.copy(machine, process);
    const cause = causeOf(this.#disruption(kind, order, machine, process));
    const where = `${process.guest} on ${machine.name}`;
    if (cause !== undefined) {
      const name = `${kind}: ${cause}`;
      if (!copy.isEnding) this.causes[name] = (this.causes[name] ?? 0) + 1;
      copy.isEnding ||= kind === "end";
    } else if (kind === "end")
      this.fleet.oracle.report(
        "ENDED_WITHOUT_CAUSE",
        `${order} of ${where} was not requested, and no other host can run the guest`,
      );
    else {
      const what = kind === "pause" ? "is paused" : "stays paused";
      this.fleet.oracle.report("PAUSED_WITHOUT_CAUSE", `${where} ${what} although its host can reach a quorum`);
    }
  }
}
