/**
 * Decides which replica of a mirrored disk is current (protocol, step 20). The result is part of the guest's state
 * record, so a majority has it once it has the record's version. The agent and the simulator collect the facts and
 * share this logic.
 */
import type { GuestView } from "../base/host.ts";
import { compareStateVersions, isRecordCurrent, type StateVersion, versionHost } from "../base/state-version.ts";
import type { Configuration, HostId } from "../base/types.ts";
import { productionRules, type Rules } from "./rules.ts";

/** One pair of replicas in a state record. Without `only` and `stale`, both are current. */
export interface RecordedReplicas {
  readonly resource: string;
  /** The configuration number under which this state was recorded. */
  readonly config: number;
  /** The only host with a current replica: the guest may have written without the other one. */
  readonly only?: HostId;
  /** The host whose disk failed, so that the guest wrote only to the other replica. */
  readonly stale?: HostId;
  /** A later stale mark may be missing, because no majority confirms this state or the resource is unmanaged. */
  readonly isUnverified?: true;
}

/** What the storage reports on this host. A secondary may not have noticed yet that its link is down. */
export interface ObservedReplicas {
  readonly isPrimary: boolean;
  readonly isUpToDate: boolean;
  readonly isPeerInSync: boolean;
  /** Somebody else promotes the resource, and it can write without its peer before any record says so. */
  readonly isUnmanaged?: boolean;
  /** Set if the storage acknowledges writes only with a majority of its own nodes. */
  readonly hasQuorum?: boolean | undefined;
}

export interface ReplicaContext {
  readonly self: HostId;
  readonly config: Pick<Configuration, "number" | "reset">;
  readonly hasLease: boolean;
  readonly view: Pick<GuestView, "owned" | "claim" | "record" | "isOwnerLate"> | undefined;
  /** The newest state record on this host. */
  readonly held:
    | (StateVersion & { readonly replicas?: readonly RecordedReplicas[]; readonly applied?: boolean })
    | undefined;
}

/** Evidence that this host's replica is current even if the state record does not list it as current. */
export interface ReplicaEvidence {
  /** The guest has a process here that this claim started, adopted or received. */
  readonly isRunning: boolean;
  /** The start in progress found both replicas in sync after its promotion, or is allowed to use other data. */
  readonly isCleared: boolean;
}

export class Replicas {
  readonly #context: ReplicaContext;
  readonly #rules: Rules["replicas"];

  constructor(context: ReplicaContext, rules: Rules["replicas"] = productionRules.replicas) {
    this.#context = context;
    this.#rules = rules;
  }

  /** The replica pairs of the state record, flagged where they cannot be trusted. The next record inherits them. */
  get recorded(): readonly RecordedReplicas[] {
    return (this.#context.held?.replicas ?? []).map((pair) =>
      this.#isVerified(pair) ? pair : { ...pair, isUnverified: true },
    );
  }

  /** Returns the pairs for a new record with `found`, or undefined if this claim's record already has them. */
  amended(
    found: readonly RecordedReplicas[],
    isRetained = (_resource: string) => true,
  ): RecordedReplicas[] | undefined {
    const kept = this.recorded.filter(({ resource }) => isRetained(resource));
    if (!this.mayRecord || (found.length === 0 && kept.length === this.recorded.length)) return undefined;
    const next = [...new Map([...kept, ...found].map((pair) => [pair.resource, pair])).values()];
    const isSame = JSON.stringify(next.map(fieldsOf)) === JSON.stringify(this.recorded.map(fieldsOf));
    const { view, held } = this.#context;
    return isSame && this.#isOwnRecord() && isRecordCurrent(view?.record?.version, held) ? undefined : next;
  }

  /** A pair that appears to be in sync passes, and is checked again by {@link promoted}. */
  startObstacle(resource: string, observed: ObservedReplicas | undefined): string | undefined {
    if (observed?.isUnmanaged === true) return this.#unmanagedObstacle(resource, observed);
    const pair = this.#pair(resource);
    if (this.#rules.mayStart(this.#isCurrent(pair))) return undefined;
    const isKnown = pair !== undefined && pair.isUnverified !== true;
    // A promotion needs the peer's consent, which proves the link. A replica that is primary already needs none.
    if (isInSync(observed) && !(isKnown && observed?.isPrimary === true)) return undefined;
    return this.obstacle(resource);
  }

  obstacle(resource: string): string | undefined {
    const { self } = this.#context;
    const pair = this.#pair(resource);
    if (this.#rules.mayStart(this.#isCurrent(pair))) return undefined;
    if (pair !== undefined && pair.isUnverified !== true)
      return `its replica on ${self} is out of date; the data is on ${pair.only ?? `the other host of ${resource}`}`;
    const last = pair?.only === undefined || pair.only === self ? "" : `; the data was last known on ${pair.only}`;
    return `its replica on ${self} may be out of date: ${resource} is not in sync with its peer, and no quorum has recorded which replica is current${last}`;
  }

  /** The record can rule an unmanaged replica out, but only the storage can show that it has another host's writes. */
  #unmanagedObstacle(resource: string, observed: ObservedReplicas): string | undefined {
    const { self, held } = this.#context;
    const pair = this.#pair(resource);
    const isStale = pair !== undefined && excludes(pair, self);
    // Under a quorum, the peer that is in sync need not be the one that the record names.
    const hasResynced = isInSync(observed) && observed.hasQuorum !== false;
    if (hasResynced) return undefined;
    if (isStale) return this.obstacle(resource);
    if (this.wroteLast(resource) || (observed.hasQuorum === true && observed.isUpToDate)) return undefined;
    const lack = observed.hasQuorum === false ? "has no quorum" : "is not in sync with its peer";
    const last = held === undefined ? "" : `; the data was last known on ${held.host}`;
    return `its replica on ${self} may be out of date: ${resource} ${lack}, and Berth does not manage it${last}`;
  }

  /** Whether the guest last ran on this host's replica, or a start here was cleared to use it alone. */
  wroteLast(resource: string): boolean {
    const { self, held } = this.#context;
    return held?.host === versionHost(self) && (held.applied === true || this.#pair(resource)?.only === self);
  }

  /** Whether a start that passed {@link startObstacle} has shown, by its promotion, that this replica is current. */
  promoted(observed: ObservedReplicas): boolean {
    return observed.isPrimary && isInSync(observed);
  }

  get mayRecord(): boolean {
    const { self, view, hasLease } = this.#context;
    // A fenced owner may already know its successor's claim.
    return this.#rules.mayRecord(view?.owned === true && view.claim?.owner === self && hasLease);
  }

  /** The observation must be made inside the guest's queue. Returns undefined if the record needs no change. */
  observe(resource: string, observed: ObservedReplicas, evidence: ReplicaEvidence): RecordedReplicas | undefined {
    // A standby that somebody else has promoted looks just like the host that wrote alone.
    const isBystander = observed.isUnmanaged === true && !evidence.isCleared;
    if (!this.mayRecord || isBystander || !this.#hasData(resource, evidence)) return undefined;
    const { self, config } = this.#context;
    const both = { resource, config: config.number };
    if (isInSync(observed)) return observed.isUnmanaged === true ? { ...both, isUnverified: true } : both;
    if (!observed.isPrimary || !this.#rules.marksObserved()) return undefined;
    if (observed.isUpToDate) return { ...both, only: self };
    // The other replica cannot have become current through a disk that has failed.
    return this.#pair(resource)?.only === self ? undefined : { ...both, stale: self };
  }

  /** Returns what to record before the guest writes without the peer, or undefined if this host may not write alone. */
  mark(resource: string, evidence: ReplicaEvidence): RecordedReplicas | undefined {
    const { self, config } = this.#context;
    if (!this.mayRecord || !this.#hasData(resource, evidence)) return undefined;
    return { resource, config: config.number, only: self };
  }

  /** Whether the record, under this host's current claim, names this host as the only current replica. */
  isMarked(resource: string): boolean {
    const pair = this.#pair(resource);
    return pair?.only === this.#context.self && pair.isUnverified !== true && this.#isOwnRecord();
  }

  isConfirmed(resource: string): boolean {
    const { held, view } = this.#context;
    const isChosen = view?.record?.isPending === false && isRecordCurrent(view.record.version, held);
    return this.isMarked(resource) && this.#rules.answersHandler(isChosen);
  }

  /** Whether this host's replica may be overwritten by its peer's where the two have diverged. */
  mayDiscard(resource: string): boolean {
    const { self, held, view, hasLease } = this.#context;
    const pair = this.#pair(resource);
    const claim = view?.claim;
    if (held === undefined || pair === undefined || claim === undefined) return false;
    // A later owner may have written a record that this host missed or lost with its disk. A release adds one epoch.
    const isUnderClaim = claim.epoch <= held.epoch + (claim.owner === null ? 1 : 0);
    // The claim itself may come from a fenced owner's advert. Only the voters can tell, so they must be reachable.
    const isLatest = isUnderClaim && hasLease && view?.isOwnerLate !== true;
    return this.#rules.discards(pair.isUnverified !== true && excludes(pair, self), isLatest);
  }

  #isOwnRecord(): boolean {
    const { self, held, view } = this.#context;
    return this.#rules.isOwnMark(held?.host === versionHost(self) && held.epoch >= (view?.claim?.epoch ?? 0));
  }

  #pair(resource: string): RecordedReplicas | undefined {
    return this.recorded.find((pair) => pair.resource === resource);
  }

  #isCurrent(pair: RecordedReplicas | undefined): boolean {
    return pair !== undefined && pair.isUnverified !== true && !excludes(pair, this.#context.self);
  }

  #hasData(resource: string, { isRunning, isCleared }: ReplicaEvidence): boolean {
    const pair = this.#pair(resource);
    const isElsewhere = pair?.only !== undefined && pair.isUnverified !== true && pair.only !== this.#context.self;
    return this.#rules.mayStart(this.#isCurrent(pair)) || isCleared || (isRunning && !isElsewhere);
  }

  #isVerified(pair: RecordedReplicas): boolean {
    const { self, config, view, held } = this.#context;
    // A configuration shows only whether it came from a reset itself, so assume that any earlier one did.
    const mayBeReset = pair.config < config.number - (config.reset === undefined ? 1 : 0);
    if (!this.#rules.survivesReset(mayBeReset)) return false;
    if (view?.owned !== true || held === undefined) return true;
    const claimed = view.record?.version;
    if (claimed === undefined) return this.#rules.trustsWithoutVersion();
    const order = compareStateVersions(held, claimed);
    // A former owner's last stale mark never reached a majority, so no write was acknowledged under it.
    const isAbandoned = order > 0 && held.host !== versionHost(self) && excludes(pair, self);
    return order >= 0 && !isAbandoned;
  }
}

/** Whether only one host has a current replica of some disk, so that the guest cannot move. */
export function hasSoleReplica(replicas: readonly RecordedReplicas[] | undefined): boolean {
  return replicas?.some(({ only, isUnverified }) => only !== undefined && isUnverified !== true) === true;
}

function fieldsOf({ resource, config, only, stale, isUnverified }: RecordedReplicas) {
  return [resource, config, only, stale, isUnverified];
}

function excludes({ only, stale }: RecordedReplicas, host: HostId): boolean {
  return stale === host || (only !== undefined && only !== host);
}

function isInSync(observed: ObservedReplicas | undefined): boolean {
  return observed?.isUpToDate === true && observed.isPeerInSync;
}
