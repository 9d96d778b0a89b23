/**
 * Records which replica is current, and uses that record to admit starts and unreplicated writes (protocol, step 20).
 * Every change goes through the recorder's queue. Nothing in that queue may wait for `acquire` or for the voters,
 * because DRBD calls its handler during a promotion.
 */

import {
  type GuestId,
  isRecordCurrent,
  type Mode,
  type RecordedReplicas,
  type ReplicaEvidence,
  type Replicas,
  versionHost,
} from "@berth/claims";
import { volumeNameIn } from "@berth/domain-xml";
import { reasonOf } from "@berth/model/reason-of";
import type { BasePorts } from "../ports.ts";
import { Refusal } from "../refusal.ts";
import type { Acquire } from "../start/start-check.ts";
import type { StateRecord } from "../state-record.ts";
import { all, attempt, immediately, run, sleep, type Task, type Timers } from "../task.ts";
import { chainOf, disksOf } from "../written-disks.ts";
import type { ObservedPair, ObservedPairs, ReplicaPorts, ReplicatedDisk } from "./replica-ports.ts";

export interface ReplicaKeeperPorts<Disk> extends ReplicaPorts<Disk>, Timers, Pick<BasePorts, "self"> {
  modeOf(guest: GuestId): Mode | undefined;
  /** The guests that have a process here. Undefined until the policy has loaded and the hypervisor has been polled. */
  activeGuests(): readonly GuestId[] | undefined;
  readonly recorder: {
    amendReplicas(
      guest: GuestId,
      find: () => Task<readonly RecordedReplicas[]>,
      isRetained?: (resource: string) => boolean,
    ): Task;
  };
  readonly startCheck: {
    /** Undefined if the record belongs to an earlier guest of that name. */
    recordOf(guest: GuestId): StateRecord | undefined;
    waiver(guest: GuestId): string | undefined;
    /** Throws unless the obstacle is absent or waived. */
    enforce(guest: GuestId, verdict: { readonly obstacle: string | undefined }): void;
  };
}

/** The response to DRBD's `fence-peer` handler. Only `recorded` lets writes continue; `pending` causes a retry. */
export type PeerFenceResponse =
  | { readonly kind: "recorded" }
  | { readonly kind: "pending" | "refused"; readonly why: string };

const responseTimeoutMs = 2_000;
const confirmMs = 10_000;
const pollMs = 10;
/** Margin added to DRBD's link timeout, because the kernel's timers for such periods are coarse. */
const linkMarginMs = 3_000;
/** Maximum wait for a link timeout. It leaves a start enough of the 60 s that the protocol allows for one action. */
const linkWaitMaxMs = 40_000;

const needsQuorum =
  "a replica is used without its peer only in quorum mode, where the voters record which one is current";

export class ReplicaKeeper<Disk extends ReplicatedDisk> {
  /** Bounds how long a failed disk goes unrecorded. */
  readonly tickMs = 2_000;
  readonly #ports: ReplicaKeeperPorts<Disk>;
  /** Guests with a replicated disk, whether or not their state record lists its replicas yet. */
  readonly #watched = new Set<GuestId>();
  readonly #observing = new Set<GuestId>();
  /** Per starting guest: the resources being promoted, and whether a waiver lets the guest start from other data. */
  readonly #promoting = new Map<GuestId, { readonly resources: readonly string[]; readonly isWaived: boolean }>();
  /** The unmanaged resources that passed a guest's last start. A hook may promote them later, and call the handler. */
  readonly #cleared = new Map<GuestId, { readonly epoch: number | undefined; readonly resources: readonly string[] }>();
  readonly #problems = new Map<string, string>();

  constructor(ports: ReplicaKeeperPorts<Disk>) {
    this.#ports = ports;
    this.onPolicyChanged();
  }

  get guests(): ReadonlySet<GuestId> {
    return this.#watched;
  }

  usersOf(resource: string): readonly GuestId[] {
    const { records } = this.#ports;
    const recorded = [...this.#watched].filter((guest) =>
      records.get(guest)?.replicas?.some((pair) => pair.resource === resource),
    );
    const promoting = [...this.#promoting].flatMap(([guest, { resources }]) =>
      resources.includes(resource) ? [guest] : [],
    );
    return [...new Set([...recorded, ...promoting])];
  }

  /** Re-examines all records, because pool volumes can be resolved only after the policy has loaded. */
  onPolicyChanged(): void {
    for (const guest of this.#ports.records.guests) this.#watch(guest);
  }

  onRecordChanged(guest: GuestId): void {
    this.#watch(guest);
    if (this.#watched.has(guest) && this.#ports.records.get(guest)?.replicas === undefined) run(this.#poll(guest));
  }

  tick(): void {
    for (const guest of this.#watched) {
      this.#warnIfDropped(guest);
      run(this.#poll(guest));
    }
  }

  /** Warns about a running guest that has left policy. It later loses its claim, and `fence-peer` is then refused. */
  #warnIfDropped(guest: GuestId): void {
    const ports = this.#ports;
    const subject = `dropped ${guest}`;
    if (ports.isPromised(guest) || ports.activeGuests()?.includes(guest) !== true) this.#problems.delete(subject);
    else
      this.#report(
        subject,
        `${guest} is no longer in policy. Once it is unmanaged, it hangs if DRBD loses its peer and calls Berth's handler: remove \`fencing\` and \`fence-peer\` from its resource`,
      );
  }

  /** Returns replica obstacles. Runs a storage tool unless the record shows this replica as current. Never fails. */
  *obstacles(guests: readonly GuestId[]): Task<ReadonlyMap<GuestId, string | undefined>> {
    const replicated = guests.filter((guest) => this.#watched.has(guest));
    const obstacles = yield* all(replicated.map((guest) => this.#obstacle(guest)));
    return new Map(replicated.map((guest, index) => [guest, obstacles[index]]));
  }

  *#obstacle(guest: GuestId): Task<string | undefined> {
    const { storage, startCheck } = this.#ports;
    // The replicas of an earlier guest of this name are no obstacle. A start checks those that it is about to use.
    const record = startCheck.recordOf(guest);
    if (record === undefined || startCheck.waiver(guest) !== undefined) return undefined;
    const resources = resourcesFor(record.xml, record.replicas ?? []);
    const isQuorum = this.#ports.modeOf(guest) === "quorum";
    const isCurrent = resources.every((resource) => this.#replicas(guest).obstacle(resource) === undefined);
    if (isQuorum && isCurrent && resources.length > 0) return undefined;
    const reading = yield* attempt(storage.read(storage.disksOfRecord(record)));
    const pairs = reading.ok ? reading.value : undefined;
    return this.#startObstacle(guest, [...resources, ...(pairs?.keys() ?? [])], pairs);
  }

  /** Wraps the `acquire` of one start so that it refuses the start unless this host's replicas are current. */
  guard(guest: GuestId, acquire: Acquire): Acquire {
    const start: { admitted?: string } = {};
    return (xml) => this.#acquire(guest, start, xml, acquire(xml));
  }

  /** A start acquires its disks several times. They are checked again only if they have changed. */
  *#acquire(guest: GuestId, start: { admitted?: string }, xml: string, acquisition: Task): Task {
    const disks = this.#ports.storage.disksOfDefinition(xml);
    const key = JSON.stringify(disks.map(({ location }) => location));
    yield* key === start.admitted ? acquisition : this.#admit(guest, xml, disks, acquisition);
    start.admitted = key;
  }

  *#admit(guest: GuestId, xml: string, disks: readonly Disk[], acquisition: Task): Task {
    const { startCheck } = this.#ports;
    const recorded = resourcesFor(xml, this.#replicas(guest).recorded);
    if (disks.length + recorded.length === 0) return yield* acquisition;
    const pairs = yield* this.#readForStart(guest, disks);
    // Include the recorded resources: a resource that is down has no device and is missing from `pairs`.
    const resources = [...new Set([...pairs.keys(), ...recorded])];
    const obstacle = this.#startObstacle(guest, resources, pairs);
    startCheck.enforce(guest, { obstacle });
    const isWaived = startCheck.waiver(guest) !== undefined;
    this.#promoting.set(guest, { resources, isWaived });
    const unmanaged = resources.filter((resource) => pairs.get(resource)?.isUnmanaged === true);
    this.#cleared.set(guest, { epoch: this.#ports.guest(guest)?.claim?.epoch, resources: unmanaged });
    try {
      yield* acquisition;
      if (this.#ports.modeOf(guest) === "quorum") yield* this.#confirmStart(guest, disks, isWaived);
    } finally {
      this.#promoting.delete(guest);
    }
  }

  /**
   * A replica looks in sync until it notices that its link has failed. Berth's own promotion tests the link, and so
   * does one under DRBD's quorum. Any other replica must still look in sync after its link would have timed out.
   */
  *#readForStart(guest: GuestId, disks: readonly Disk[]): Task<ObservedPairs<Disk>> {
    const { storage, records, startCheck } = this.#ports;
    const pairs = yield* storage.read(disks);
    if (records.get(guest) === undefined || startCheck.waiver(guest) !== undefined) return pairs;
    const replicas = this.#replicas(guest);
    const waitsMs = [...pairs].map(([resource, pair]) => {
      const isTested = pair.isUnmanaged !== true || (pair.hasQuorum === true && !pair.isPrimary);
      const isDecided =
        isTested || replicas.wroteLast(resource) || replicas.startObstacle(resource, pair) !== undefined;
      return isDecided ? 0 : (pair.linkTimeoutMs ?? Number.POSITIVE_INFINITY) + linkMarginMs;
    });
    const waitMs = Math.max(0, ...waitsMs);
    if (waitMs === 0) return pairs;
    if (waitMs > linkWaitMaxMs)
      startCheck.enforce(guest, {
        obstacle: "its replica may be out of date, because DRBD takes too long to notice a failed link",
      });
    yield* sleep(this.#ports, waitMs);
    return yield* storage.read(disks);
  }

  /** Handles `fence-peer` within a few seconds. DRBD has lost the peer, and is holding back writes or a promotion. */
  *fencePeer(resource: string): Task<PeerFenceResponse> {
    const beganMs = this.#ports.nowMs();
    for (;;) {
      const response = yield* this.#tryFence(resource);
      if (response.kind === "refused")
        this.#report(resource, `${resource} may not continue without its peer: ${response.why}`);
      if (response.kind === "recorded") this.#problems.delete(resource);
      const waitedMs = this.#ports.nowMs() - beganMs;
      if (response.kind !== "pending" || waitedMs >= responseTimeoutMs) return response;
      yield* sleep(this.#ports, pollMs + waitedMs / 10);
    }
  }

  *#tryFence(resource: string): Task<PeerFenceResponse> {
    const { self } = this.#ports;
    const users = this.usersOf(resource);
    const owned = users.filter((guest) => this.#owns(guest));
    if (owned.some((guest) => this.#ports.modeOf(guest) === "gossip")) return { kind: "refused", why: needsQuorum };
    if (owned.length === 0) {
      if (users.some((guest) => this.#ports.guest(guest)?.arrival !== undefined) || this.#hasUnrecordedGuest())
        return { kind: "pending", why: "a guest that may use it has no claim or state record here yet" };
      const why = users.length === 0 ? "no guest of the fleet uses it" : `${self} does not own ${users.join(", ")}`;
      return { kind: "refused", why };
    }
    yield* all(owned.map((guest) => this.#recordAlone(guest, resource)));
    const waiting = owned.find((guest) => !this.#replicas(guest).isConfirmed(resource));
    if (waiting === undefined) return { kind: "recorded" };
    const replicas = this.#replicas(waiting);
    // A refusal is final, and until the first poll it is unknown whether the guest runs here.
    const canJudge = replicas.mayRecord && this.#ports.activeGuests() !== undefined;
    const isRefused = canJudge && replicas.mark(resource, this.#evidence(waiting, resource)) === undefined;
    // A guest that has just started or migrated here appears only in the next poll, so its request stays pending.
    if (
      isRefused &&
      (this.#promoting.has(waiting) ||
        this.#evidence(waiting).isRunning ||
        this.#ports.guest(waiting)?.phase !== "starting")
    )
      return { kind: "refused", why: `${waiting}: ${replicas.obstacle(resource)}` };
    return {
      kind: "pending",
      why: `no quorum has recorded yet that ${waiting} writes only to the replica on ${self}`,
    };
  }

  /** Whether a guest's resources may be unknown, as they are just after the agent starts or during an adoption. */
  #hasUnrecordedGuest(): boolean {
    const { records } = this.#ports;
    const active = this.#ports.activeGuests();
    if (active === undefined) return true;
    return active.some((name) => {
      if (!this.#ports.isPromised(name) || this.#ports.modeOf(name) !== "quorum") return false;
      const view = this.#ports.guest(name);
      const isUnread = this.#watched.has(name) && records.get(name)?.replicas === undefined;
      // A record that could not be written is lost with its agent run, although the claim still names it.
      const isLost = !isRecordCurrent(records.get(name), view?.record?.version);
      return view?.phase === "adopting" || (view?.owned === true && (view.needsRecord === true || isUnread || isLost));
    });
  }

  *#recordAlone(guest: GuestId, resource: string): Task {
    const find = () =>
      immediately(() => {
        const marked = this.#replicas(guest).mark(resource, this.#evidence(guest, resource));
        return marked === undefined ? [] : [marked];
      });
    const outcome = yield* attempt(this.#ports.recorder.amendReplicas(guest, find));
    if (!outcome.ok) this.#report(guest, `the replicas of ${guest} cannot be recorded: ${reasonOf(outcome.error)}`);
  }

  #startObstacle(
    guest: GuestId,
    resources: readonly string[],
    pairs: ObservedPairs<Disk> | undefined,
  ): string | undefined {
    const replicas = this.#replicas(guest);
    const isQuorum = this.#ports.modeOf(guest) === "quorum";
    const obstacles = resources.map((resource) => {
      const pair = pairs?.get(resource);
      if (isQuorum || pair?.isUnmanaged === true) return replicas.startObstacle(resource, pair);
      return pair?.isUpToDate && pair.isPeerInSync
        ? undefined
        : `${resource} is not in sync with its peer: ${needsQuorum}`;
    });
    return obstacles.find((why) => why !== undefined);
  }

  /**
   * Waits until a quorum has recorded any unreplicated writing. DRBD calls no handler if it already knows the peer as
   * outdated, or if fencing is not configured.
   */
  *#confirmStart(guest: GuestId, disks: readonly Disk[], isWaived: boolean): Task {
    const pairs = yield* this.#observe(guest, disks, (replicas, pair) => ({
      isRunning: false,
      isCleared: replicas.promoted(pair) || ((isWaived || pair.isUnmanaged === true) && pair.isUpToDate),
    }));
    const untilMs = this.#ports.nowMs() + confirmMs;
    for (const [resource, { isPeerInSync, isUnmanaged }] of pairs) {
      if (isUnmanaged) continue;
      const obstacle = this.#replicas(guest).obstacle(resource);
      if (obstacle !== undefined) throw new Refusal(obstacle);
      while (!isPeerInSync && !this.#replicas(guest).isConfirmed(resource)) {
        if (this.#ports.nowMs() >= untilMs || !this.#replicas(guest).mayRecord)
          throw new Refusal(`no quorum has recorded that it writes to ${resource} on this host alone`);
        yield* sleep(this.#ports, pollMs);
      }
    }
  }

  *#poll(guest: GuestId): Task {
    const { records, storage } = this.#ports;
    const record = records.get(guest);
    if (record === undefined || !this.#owns(guest) || this.#ports.modeOf(guest) !== "quorum") return;
    if (this.#observing.has(guest) || this.#promoting.has(guest)) return;
    // Skip a stopped guest of another home: a record under this claim would outrank the home's unreported changes.
    const isAtHome = record.extension?.off !== undefined && record.host !== versionHost(this.#ports.self);
    if (isAtHome && !this.#ports.isActive(guest)) return;
    this.#observing.add(guest);
    try {
      yield* this.#observe(guest, storage.disksOfRecord(record), (_, { isUnmanaged }) => {
        const { isRunning } = this.#evidence(guest);
        return { isRunning, isCleared: isRunning && isUnmanaged === true };
      });
      this.#problems.delete(guest);
    } catch (error) {
      this.#report(guest, `the replicas of ${guest} cannot be recorded: ${reasonOf(error)}`);
    } finally {
      this.#observing.delete(guest);
    }
  }

  /** Reads inside the recorder's queue, so that an older observation cannot undo a later `#recordAlone`. */
  *#observe(
    guest: GuestId,
    disks: readonly Disk[],
    evidenceOf: (replicas: Replicas, pair: ObservedPair<Disk>) => ReplicaEvidence,
  ): Task<ObservedPairs<Disk>> {
    const { recorder, storage } = this.#ports;
    let pairs: ObservedPairs<Disk> = new Map();
    const replicasNow = () => this.#replicas(guest);
    function* decide(): Task<RecordedReplicas[]> {
      pairs = yield* storage.read(disks);
      const replicas = replicasNow();
      return [...pairs].flatMap(([name, pair]) => replicas.observe(name, pair, evidenceOf(replicas, pair)) ?? []);
    }
    // A running guest's devices all exist, so the guest no longer uses a resource that is not among them.
    const isRetained = (resource: string) => pairs.has(resource) || !this.#evidence(guest).isRunning;
    yield* recorder.amendReplicas(guest, decide, isRetained);
    return pairs;
  }

  #evidence(guest: GuestId, resource = ""): ReplicaEvidence {
    const isRunning = this.#ports.isActive(guest) && this.#ports.guest(guest)?.hasStaleCopy !== true;
    const cleared = this.#cleared.get(guest);
    const hasPassed =
      cleared?.resources.includes(resource) === true && cleared.epoch === this.#ports.guest(guest)?.claim?.epoch;
    return { isRunning, isCleared: hasPassed || this.#promoting.get(guest)?.isWaived === true };
  }

  #watch(guest: GuestId): void {
    const { records, storage } = this.#ports;
    const record = records.get(guest);
    if (record !== undefined && storage.isReplicated(record)) this.#watched.add(guest);
    else this.#watched.delete(guest);
  }

  #replicas(guest: GuestId): Replicas {
    return this.#ports.replicasOf(guest);
  }

  #owns(guest: GuestId): boolean {
    return this.#ports.guest(guest)?.owned === true;
  }

  #report(subject: string, text: string): void {
    if (this.#problems.get(subject) !== text) this.#ports.log({ level: "warning", code: "REPLICA", text });
    this.#problems.set(subject, text);
  }
}

/**
 * Returns the recorded resources that a start with this definition needs. A pool's volume is always named in its path,
 * so one that was detached or left by a move while the guest was off can be told from one that is merely down.
 */
function resourcesFor(xml: string, recorded: readonly RecordedReplicas[]): string[] {
  const resources = recorded.map(({ resource }) => resource);
  if (!resources.some(volumeNameIn)) return resources;
  const places = disksOf(xml).flatMap(chainOf);
  const hasOtherDevice = places.some((place) => place.startsWith("/dev/") && volumeNameIn(place) === undefined);
  const named = places.map(volumeNameIn);
  return resources.filter((resource) => hasOtherDevice || !volumeNameIn(resource) || named.includes(resource));
}
