import type { Configuration, DurableRecord, Message, VoterId } from "@berth/claims";
import { decodeRegister } from "@berth/claims";
import { pinOf } from "@berth/claims/testing";
import type { StateRecord, StoredRecord } from "@berth/records/state-record";
import type { GuestData } from "../data/guest-data.ts";
import type { ModeledGuests } from "../data/modeled-guests.ts";
import type { GuestProcess } from "../host/guest-process.ts";
import type { Machine } from "../host/machine.ts";
import type { EventQueue } from "../time/event-queue.ts";
import { uuidOf } from "../world/guest-uuid.ts";
import { type ChosenClaim, ClaimOracle, fencedBy } from "./claims.ts";
import { CollectionOracle } from "./collection.ts";
import { CordonOracle } from "./cordons.ts";
import { type DataFigures, DataOracle } from "./data.ts";
import { type Copy, ExecutionOracle, type Exemption } from "./executions.ts";
import { HoldOracle } from "./holds.ts";
import { JobOracle } from "./jobs.ts";
import { LeaseOracle } from "./leases.ts";
import type { ObservedFleet } from "./observed-fleet.ts";
import { ObstacleOracle } from "./obstacles.ts";
import { OutageOracle } from "./outages.ts";
import type { ReplicaOracle } from "./replicas.ts";
import { SiteOracle } from "./site.ts";
import { StopOracle } from "./stops.ts";
import { incarnationOf, isReleasing, knownHost, voterOf } from "./stored-identity.ts";
import { SuccessionOracle } from "./succession.ts";
import { unsyncedAnswer } from "./unsynced-answers.ts";
import type { Violation, ViolationCode } from "./violation.ts";
import { WriteOracle } from "./writes.ts";

/**
 * The oracle checks the guarantees after every event that changes what executes, what is on a disk or what is on the
 * network. It uses only processes, disks and messages, never an agent's own view. These are its time limits.
 */
export interface OracleTimes {
  /** Factor by which an interval on the slowest allowed clock exceeds true time. */
  readonly stretch?: number;
  /** T_fence on the slowest allowed clock, in true time. */
  readonly fenceMs: number;
  /** How long a guest may execute after its lease has expired: K, W, one poll and a kill, on the slowest clock. */
  readonly afterFenceMs: number;
  /** By node number, for hosts with a fault that only a reset ends: how long after the lease their guard allows. */
  readonly resetMs?: ReadonlyMap<number, number>;
  /** How long a guest may still execute after a thaw: one poll and K1, on the slowest clock. */
  readonly wakeGraceMs: number;
  /** The quarantine (D_A on the fastest clock) before a fence that was copied to a new voter set takes effect. */
  copiedFenceMs(config: Configuration | undefined): number;
}

export interface GuestFacts {
  readonly gossip: boolean;
  /** Identifies the guest's disk, which two guest names may share. */
  readonly disk: string;
}

/** A message may wait this long behind the writes of a slow disk. */
const slowSendMs = 10_000;

interface CopiedFence {
  readonly voter: VoterId;
  readonly host: string;
  readonly inc: number;
}

export class Oracle {
  readonly violations: Violation[] = [];
  readonly claims: ClaimOracle;
  readonly leases: LeaseOracle;
  readonly executions: ExecutionOracle;
  readonly writes: WriteOracle;
  readonly collection: CollectionOracle;
  readonly outages: OutageOracle;
  readonly stops: StopOracle;
  readonly cordons: CordonOracle;
  readonly holds: HoldOracle;
  readonly site: SiteOracle;
  readonly jobs: JobOracle;
  /** By the name under which each guest is promised, or was last. */
  readonly data = new Map<string, DataOracle>();
  readonly replicas = new Map<string, ReplicaOracle>();
  readonly dataFigures: DataFigures = { windowsMs: [], staleInWindow: 0 };
  obstacles: ObstacleOracle | undefined;
  /** Every direct change of a guest's chosen owner from one host to another. */
  readonly takeovers: { readonly atMs: number; readonly guest: string; readonly from: string; readonly to: string }[] =
    [];
  /** Called whenever a guest starts or stops executing. Used by measurements. */
  onExecution: ((guest: string, node: number, executing: boolean) => void) | undefined;
  #guests: ModeledGuests | undefined;
  #succession: SuccessionOracle | undefined;
  readonly #byGuest = new Map<GuestData | undefined, DataOracle>();
  #queue: EventQueue;
  #times: OracleTimes;
  #machines: readonly Machine[];
  #facts: ReadonlyMap<string, GuestFacts>;
  #chosenAtMs = new Map<string, number>();
  /** The exemptions that last until the host claims the copy. A sleep of the host does not end them. */
  #unclaimed = new WeakMap<GuestProcess, Exemption>();
  /** By node: when the earliest pending check of its deadline is due. */
  #deadlineChecks = new Map<number, number>();
  #onDeadline = (machine: Machine): void => {
    this.#deadlineChecks.delete(machine.node);
    this.#checkDeadline(machine);
  };
  #onWakeOver = (copy: Copy): void => this.#wakeOver(copy);
  #onQuarantineOver = ({ voter, host, inc }: CopiedFence): void => this.claims.fenceTakesEffect(voter, host, inc);

  constructor(fleet: ObservedFleet, times: OracleTimes, facts: ReadonlyMap<string, GuestFacts>) {
    const { queue, machines } = fleet;
    this.stops = new StopOracle(fleet);
    this.cordons = new CordonOracle(fleet);
    this.site = new SiteOracle(fleet);
    this.jobs = new JobOracle(fleet);
    this.outages = new OutageOracle(fleet, this.stops, this.cordons, this.site);
    this.#queue = queue;
    this.#times = times;
    this.#machines = machines;
    this.#facts = facts;
    const report = (code: ViolationCode, text: string): void => this.report(code, text);
    this.holds = new HoldOracle(report);
    this.writes = new WriteOracle(report);
    this.executions = new ExecutionOracle(queue, (node) => machines[node]?.name ?? "?", report);
    this.claims = new ClaimOracle(
      {
        chosen: (guest, now, before) => this.#chosen(guest, now, before),
        fencedByMajority: (host, inc) => this.#fenced(host, inc),
      },
      report,
    );
    const hasData = (guest: string): boolean => this.data.has(guest);
    this.collection = new CollectionOracle({ machines, claims: this.claims, hasData, report });
    this.leases = new LeaseOracle(this.claims, times.fenceMs, times.stretch);
    for (const [guest, fact] of facts) this.executions.addGuest(guest, () => fact.gossip);
  }

  watchData(guests: ModeledGuests): void {
    const report = (code: ViolationCode, text: string): void => this.report(code, text);
    const deps = { queue: this.#queue, machines: this.#machines, claims: this.claims, report };
    this.#guests = guests;
    for (const data of guests.all)
      this.#byGuest.set(data, new DataOracle(data, deps, this.dataFigures, guests.successive.includes(data)));
    for (const [guest, data] of guests.first) this.data.set(guest, this.#byGuest.get(data) as DataOracle);
    if (guests.successive.length > 0)
      this.#succession = new SuccessionOracle({ machines: this.#machines, oracle: this }, guests);
    if (this.data.size === 0) return;
    const graceMs = this.#times.fenceMs + slowSendMs;
    this.obstacles = new ObstacleOracle({ ...deps, guests: [...this.#facts.keys()], graceMs });
  }

  /** The oracle of the guest whose domain has this name on the machine. */
  dataOn({ node }: Machine, name: string): DataOracle | undefined {
    return this.#byGuest.get(this.#guests?.on(node, name));
  }

  dataOf({ uuid }: Pick<StateRecord, "uuid">): DataOracle | undefined {
    return this.#byGuest.get(this.#guests?.withUuid(uuid));
  }

  /** Policy gives a reused name to this guest, or to none. */
  assigned(name: string, identity: string | undefined): void {
    const data = identity === undefined ? undefined : this.dataOf({ uuid: uuidOf(identity) });
    if (data !== undefined) this.data.set(name, data);
    this.#succession?.assigned(name);
    this.cordons.deleted(name);
  }

  /** @returns whether the machine has just created the record */
  offered(machine: Machine, record: StoredRecord): boolean {
    this.#succession?.offered(machine, record);
    return this.dataOf(record)?.offered(machine, record) === true;
  }

  canStartOn(guest: string, machine: Machine, peers: readonly Machine[]): boolean {
    if (this.#succession?.hasUnknownDomain(guest, machine) === true) return false;
    if (this.#succession?.isUnsettled(guest) === true) return this.#succession.canStartOn(guest, machine, peers);
    return (
      this.data.get(guest)?.canStartOn(machine, peers) !== false &&
      this.replicas.get(guest)?.canStartOn(machine) !== false
    );
  }

  report(code: ViolationCode, text: string): void {
    this.violations.push({ code, atMs: this.#queue.nowMs, text });
  }

  /** A voter's grant is checked against that voter's own disk. */
  sent(from: Machine, to: string, message: Message): void {
    this.obstacles?.sent(from, message);
    this.collection.sent(message);
    this.outages.sent(from, message);
    const unsynced = unsyncedAnswer(from.disk, message);
    if (unsynced !== undefined) this.report("ANSWER_BEFORE_SYNC", `${from.name} answers ${to} about ${unsynced}`);
    // The repeated return of an earlier boot's long lease says nothing about the present one.
    if (message.kind === "hold" && message.inc < incarnationOf(from)) return;
    this.leases.sent(from.name, message, this.#queue.nowMs);
    if (message.kind === "hold") this.#checkDeadline(from);
    if (message.kind !== "renew-reply" || message.verdict.kind !== "ack") return;
    const known = knownHost(from, to);
    if (known !== undefined && message.inc <= known.fenced) {
      this.report(
        "FENCED_GRANTED",
        `${from.name} grants ${to} inc ${message.inc}, although its disk records that incarnation as fenced`,
      );
    }
  }

  arrived(to: Machine, message: Message): void {
    if (message.kind !== "renew-reply" && message.kind !== "hold-reply") return;
    this.leases.arrived(to.name, message, this.#queue.nowMs);
  }

  /** @param activates whether the record is in the batch that activated the voter, and so came from the old set */
  written(machine: Machine, record: DurableRecord | undefined, activates: boolean): void {
    if (record === undefined) return;
    this.holds.written(machine, record);
    this.site.written(machine, record);
    const voter = voterOf(machine);
    if (voter === undefined) {
      if (record.kind === "config") this.claims.addConfig(record.value);
      return;
    }
    this.collection.written(voter, record);
    this.claims.written(voter, record, activates);
    if (!activates || record.kind !== "voter-host" || fencedBy(record.value) === 0) return;
    const fence: CopiedFence = { voter, host: record.host, inc: fencedBy(record.value) };
    this.#queue.after(this.#times.copiedFenceMs(this.claims.latestConfig()), this.#onQuarantineOver, fence);
  }

  executionChanged(machine: Machine, process: GuestProcess, executing: boolean, isPreexisting: boolean): void {
    this.outages.executionChanged(machine, process, executing);
    this.jobs.executionChanged(machine, process, executing);
    if (!executing) {
      this.executions.ended(process);
      this.writes.halted(process);
      this.onExecution?.(process.guest, machine.node, false);
      return;
    }
    const exemption = this.#exemptionOf(machine, process, isPreexisting);
    const copy = this.executions.began(machine.node, process, exemption);
    if (exemption === "gossip" || exemption === "before-the-fleet") this.#unclaimed.set(process, exemption);
    else if (exemption !== "wake-up") this.#unclaimed.delete(process);
    this.#mayWrite(copy);
    // A copy that wakes with its host continues an earlier run, which a gossip copy elsewhere may have succeeded.
    if (this.#owns(machine, process.guest) && !machine.waking) this.cordons.ran(process.guest, machine);
    else if (exemption === "gossip") this.cordons.ranInGossipMode(process.guest, machine);
    if (exemption === "wake-up") this.#queue.after(this.#times.wakeGraceMs, this.#onWakeOver, copy);
    this.#checkCopy(copy);
    // A host that wakes without the claim is stopped immediately, and the write oracle checks its writes.
    if (isPreexisting || this.#owns(machine, process.guest)) {
      this.#succession?.began(machine, process, this.#chosenAtMs.get(process.guest) ?? 0);
      this.dataOn(machine, process.guest)?.began(machine, process, isPreexisting);
    }
    this.replicas.get(process.guest)?.began(machine);
    this.onExecution?.(process.guest, machine.node, true);
  }

  /** Rechecks a guest's copies once every host has had time to receive its change of mode. */
  recheck(guest: string): void {
    for (const copy of this.executions.copiesOf(guest)) {
      const machine = this.#machines[copy.node];
      if (machine === undefined) continue;
      // A copy that began under its claim during the change would otherwise stay exempt until the claim is refreshed.
      if (copy.exemption === "gossip" && this.#facts.get(guest)?.gossip === false && this.#rightful(machine, guest)) {
        this.#unclaimed.delete(copy.process);
        this.#endExemption(copy);
      }
      this.#checkDeadline(machine);
    }
  }

  #exemptionOf(machine: Machine, process: GuestProcess, isPreexisting: boolean): Exemption | undefined {
    if (isPreexisting) return "before-the-fleet";
    // A host that wakes within its lease needs no excuse.
    if ((machine.waking || process.resumedAtWake) && !this.#rightful(machine, process.guest)) return "wake-up";
    // A release cannot be withdrawn, so a copy that an operator starts while it is in flight has no claim either.
    const { isManual, guest } = process;
    if (isManual && (!this.#rightful(machine, guest) || isReleasing(machine, guest))) return "hand";
    return this.#isGossipOn(machine, process.guest) ? "gossip" : undefined;
  }

  /** A host stays in gossip mode until its agent has read the change. It never does if the guest left policy first. */
  #isGossipOn(machine: Machine, guest: string): boolean {
    const [promise] = this.outages.host(machine).instructions.promises(guest, this.#queue.nowMs);
    const hasLeft = !machine.policy.some((each) => each.guest === guest);
    const isBehind = machine.policyReceivedMs === Number.POSITIVE_INFINITY;
    return this.#facts.get(guest)?.gossip === true || ((isBehind || hasLeft) && promise?.mode === "gossip");
  }

  #rightful(machine: Machine, guest: string): boolean {
    const leased = this.#queue.nowMs <= this.leases.validUntilMs(machine.name);
    // A claim of an earlier incarnation gives no right to run, because the guest has been seen to be off since.
    return leased && this.#owns(machine, guest) && this.claims.owner(guest)?.value.inc === incarnationOf(machine);
  }

  /** Of two machines with one identity, the claim belongs to the one with the matching incarnation. */
  #owns(machine: Machine, guest: string): boolean {
    const claim = this.claims.owner(guest)?.value;
    if (claim?.owner !== machine.identity) return false;
    if (decodeRegister(guest, claim).run.pin !== undefined) return this.isPinnedTo(machine, guest);
    // A disk that was wiped after the claim no longer shows the incarnation under which its host runs the guest.
    const isForgotten = machine.wipedAtMs > (this.#chosenAtMs.get(guest) ?? 0);
    return this.#machinesOf(machine.identity).length === 1 || isForgotten || claim.inc === incarnationOf(machine);
  }

  /** A chosen pin exempts its machine's copy from the lease and the fence, and from no other check. */
  isPinnedTo(machine: Machine, guest: string): boolean {
    const claim = this.claims.owner(guest)?.value;
    return claim?.owner === machine.identity && decodeRegister(guest, claim).run.pin === pinOf(machine.name);
  }

  #machinesOf(identity: string): readonly Machine[] {
    return this.#machines.filter((machine) => machine.identity === identity);
  }

  #checkCopy(copy: Copy): void {
    const machine = this.#machines[copy.node];
    const facts = this.#facts.get(copy.process.guest);
    if (machine === undefined || facts === undefined || facts.gossip || copy.exemption !== undefined) return;
    // Such a host may execute the guest after its fence. The check for two copies still applies.
    if (this.#times.resetMs?.has(copy.node) === true && this.claims.fencedInc(machine.identity) > 0) return;
    const { guest } = copy.process;
    const owner = this.claims.owner(guest)?.value;
    if (owner === undefined || !this.#owns(machine, guest)) {
      const who = owner === undefined ? "no host" : (owner.owner ?? "no host, it was released");
      this.report("RUN_WITHOUT_CLAIM", `${guest} executes on ${machine.name}; the chosen owner is ${who}`);
    } else if (owner.inc <= this.claims.fencedInc(machine.identity) && !this.isPinnedTo(machine, guest)) {
      this.report(
        "FENCED_ALIVE",
        `${guest} executes on ${machine.name} under inc ${owner.inc}, which a majority has fenced`,
      );
    }
    this.#checkDeadline(machine);
  }

  #chosen(guest: string, now: ChosenClaim, before: ChosenClaim | undefined): void {
    // A repeated claim keeps the time at which it was first chosen.
    if (before?.value.epoch !== now.value.epoch) this.#chosenAtMs.set(guest, this.#queue.nowMs);
    const named = this.#guests?.isReused(guest) ? this.#guests.successive : [this.#guests?.first.get(guest)];
    for (const data of named) this.#byGuest.get(data)?.chosen(guest, now, before);
    // The owner may start or resume the guest at any time, so it does not matter whether a copy executes just now.
    if (before !== undefined && this.#facts.has(guest) && this.claims.isRival(guest, before, now))
      this.#rivalChosen(guest, now, before);
    this.stops.chosen(guest, now, before);
    this.cordons.chosen(guest, now);
    const from = before?.value.owner;
    const to = now.value.owner;
    if (from !== undefined && from !== to) this.outages.changedOwner(guest, from);
    if (from !== undefined && from !== null && to !== null && from !== to && this.#facts.has(guest)) {
      this.takeovers.push({ atMs: this.#queue.nowMs, guest, from, to });
    }
    for (const machine of this.#machines) {
      const process = machine.hypervisor.processes.get(guest);
      if (process !== undefined && this.#owns(machine, guest)) this.#unclaimed.delete(process);
    }
    for (const copy of [...this.executions.copiesOf(guest)]) {
      const machine = this.#machines[copy.node];
      // A stop rewrites the claim of an earlier incarnation, which does not make a manual copy the host's own.
      const isLeftOver = copy.exemption === "hand" && machine && now.value.inc !== incarnationOf(machine);
      const isExempt = copy.exemption !== undefined && copy.exemption !== "wake-up";
      if (isExempt && !isLeftOver && machine && this.#owns(machine, guest)) {
        this.#endExemption(copy);
      }
      this.#checkCopy(copy);
    }
  }

  #rivalChosen(guest: string, now: ChosenClaim, { value: { owner, inc } }: ChosenClaim): void {
    const text = `${now.value.owner} claims ${guest}, although ${owner} inc ${inc} is not fenced and has not released it`;
    this.report("RIVAL_CLAIM", text);
  }

  #fenced(host: string, inc: number): void {
    for (const machine of this.#machinesOf(host))
      if (machine.powered && this.#times.resetMs?.has(machine.node) !== true) this.#checkFenced(machine, inc);
  }

  #checkFenced(machine: Machine, inc: number): void {
    for (const process of machine.hypervisor.processes.values()) {
      if (!machine.hypervisor.isExecuting(process)) continue;
      const copy = this.executions.copiesOf(process.guest).find((candidate) => candidate.process === process);
      const under = this.claims.owner(process.guest)?.value.inc ?? 0;
      if (copy === undefined || copy.exemption !== undefined || under > inc || this.isPinnedTo(machine, process.guest))
        continue;
      if (this.#facts.get(process.guest)?.gossip === false) {
        this.report(
          "FENCED_ALIVE",
          `a majority fenced ${machine.identity} inc ${inc} while ${process.guest} executes there`,
        );
      }
    }
  }

  /** Also schedules a check for the end of the lease and its grace period. A shortened lease brings it forward. */
  #checkDeadline(machine: Machine): void {
    const { nowMs } = this.#queue;
    const { afterFenceMs, resetMs } = this.#times;
    const end = this.leases.validUntilMs(machine.name) + Math.max(afterFenceMs, resetMs?.get(machine.node) ?? 0);
    const late = this.#ownCopyOn(machine);
    if (late === undefined) return;
    if (nowMs > end) {
      const overdue = Math.round(nowMs - end);
      this.report(
        "RUN_PAST_DEADLINE",
        `${late} executes on ${machine.name} ${overdue} ms after its lease plus K and W ended`,
      );
      return;
    }
    if ((this.#deadlineChecks.get(machine.node) ?? Number.POSITIVE_INFINITY) <= end) return;
    this.#deadlineChecks.set(machine.node, end);
    this.#queue.at(end + 0.01, this.#onDeadline, machine);
  }

  #ownCopyOn(machine: Machine): string | undefined {
    for (const process of machine.hypervisor.processes.values()) {
      if (!machine.hypervisor.isExecuting(process) || this.#facts.get(process.guest)?.gossip !== false) continue;
      if (this.isPinnedTo(machine, process.guest)) continue;
      const copy = this.executions.copiesOf(process.guest).find((candidate) => candidate.process === process);
      if (copy !== undefined && (copy.exemption === undefined || this.#mustStop(machine, copy))) return process.guest;
    }
    return undefined;
  }

  /** A gossip copy is bound by the lease once its host has renewed after receiving the change to quorum mode. */
  #mustStop(machine: Machine, { exemption }: Copy): boolean {
    return (
      exemption === "gossip" &&
      this.leases.renewedUntilMs(machine.name) - this.#times.fenceMs > machine.policyReceivedMs
    );
  }

  #wakeOver(copy: Copy): void {
    if (!this.executions.copiesOf(copy.process.guest).includes(copy)) return;
    const machine = this.#machines[copy.node];
    if (machine !== undefined && copy.process.isManual && !this.#rightful(machine, copy.process.guest)) {
      copy.exemption = "hand";
      return;
    }
    const before = this.#unclaimed.get(copy.process);
    if (machine !== undefined && before !== undefined) {
      copy.exemption = before;
      this.#checkDeadline(machine);
      return;
    }
    this.#endExemption(copy);
    this.#checkCopy(copy);
  }

  #endExemption(copy: Copy): void {
    this.executions.endExemption(copy);
    this.#mayWrite(copy);
    this.writes.landed(copy.process, this.#machines[copy.node]?.name ?? "?");
  }

  #mayWrite({ node, process, exemption }: Copy): void {
    const facts = this.#facts.get(process.guest);
    const disk = this.#guests?.on(node, process.guest)?.name;
    if (facts !== undefined) this.writes.began(process, disk ?? facts.disk, facts.gossip || exemption !== undefined);
  }
}
