/**
 * Records which replica is current, and uses that record to admit starts and unreplicated writes (protocol, step 20).
 * Every change goes through the recorder's queue. Nothing in that queue may wait for `acquire` or for the voters,
 * because DRBD calls its handler during a promotion.
 */

import { setTimeout as delay } from "node:timers/promises";
import type { GuestId, RecordedReplicas, ReplicaEvidence, Replicas } from "@berth/claims";
import { isActive } from "@berth/model";
import type { StartCheck } from "@berth/records/start/start-check";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { ClassifiedDisk } from "@berth/storage";
import type { HostContext } from "../core/host-context.ts";
import type { Service } from "../core/service.ts";
import type { AcquireDisks } from "./disk-access.ts";
import { type ReplicaSources, replicasOf } from "./records/replicas-of.ts";
import type { StateRecordStore } from "./records/state-record-store.ts";
import type { StateRecorder } from "./records/state-recorder.ts";
import type { ReplicaPair, ReplicaPairs, ReplicaReader } from "./replica-reader.ts";

interface Dependencies extends ReplicaSources, Pick<HostContext, "eventLog" | "domains"> {
  readonly policy: Pick<HostContext["policy"], "promises" | "modeOf" | "inForce">;
  readonly ownership: Pick<HostContext["ownership"], "guest" | "owns" | "standing">;
  readonly records: Pick<StateRecordStore, "get" | "guests">;
  readonly recorder: Pick<StateRecorder, "amendReplicas">;
  readonly startCheck: Pick<StartCheck, "waiver" | "enforce">;
  readonly replicaReader: ReplicaReader;
}

/** The response to DRBD's `fence-peer` handler. Only `recorded` lets writes continue; `pending` causes a retry. */
export type PeerFenceResponse =
  | { readonly kind: "recorded" }
  | { readonly kind: "pending" | "refused"; readonly why: string };

const responseTimeoutMs = 2_000;
const confirmMs = 10_000;
const pollMs = 10;

const needsQuorum =
  "a replica is used without its peer only in quorum mode, where the voters record which one is current";

export class ReplicaController implements Service {
  /** Bounds how long a failed disk goes unrecorded. */
  readonly tickMs = 2_000;
  readonly #deps: Dependencies;
  /** Guests with a replicated disk, whether or not their state record lists its replicas yet. */
  readonly #watched = new Set<GuestId>();
  readonly #observing = new Set<GuestId>();
  /** Per starting guest: the resources being promoted, and whether a waiver lets the guest start from other data. */
  readonly #promoting = new Map<GuestId, { readonly resources: readonly string[]; readonly isWaived: boolean }>();
  readonly #problems = new Map<string, string>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
    this.onPolicyChanged();
  }

  get guests(): ReadonlySet<GuestId> {
    return this.#watched;
  }

  usersOf(resource: string): readonly GuestId[] {
    const { records } = this.#deps;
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
    for (const guest of this.#deps.records.guests) this.#watch(guest);
  }

  onRecordChanged(guest: GuestId): void {
    this.#watch(guest);
    if (this.#watched.has(guest) && this.#deps.records.get(guest)?.replicas === undefined) void this.#poll(guest);
  }

  tick(): void {
    for (const guest of this.#watched) void this.#poll(guest);
  }

  /** Runs a storage tool only if the record does not show this host's replica as current. Never rejects. */
  async obstacles(guests: readonly GuestId[]): Promise<ReadonlyMap<GuestId, string | undefined>> {
    const replicated = guests.filter((guest) => this.#watched.has(guest));
    return new Map(await Promise.all(replicated.map(async (guest) => [guest, await this.#obstacle(guest)] as const)));
  }

  async #obstacle(guest: GuestId): Promise<string | undefined> {
    const { records, replicaReader, startCheck, policy } = this.#deps;
    const record = records.get(guest);
    if (record === undefined || startCheck.waiver(guest) !== undefined) return undefined;
    const resources = (record.replicas ?? []).map(({ resource }) => resource);
    const isQuorum = policy.modeOf(guest) === "quorum";
    const isCurrent = resources.every((resource) => this.#replicas(guest).obstacle(resource) === undefined);
    if (isQuorum && isCurrent && resources.length > 0) return undefined;
    const pairs = await replicaReader.read(replicaReader.disksOfRecord(record)).catch(() => undefined);
    return this.#startObstacle(guest, [...resources, ...(pairs?.keys() ?? [])], pairs);
  }

  /** Wraps the `acquire` of one start so that it throws AgentError REFUSED unless this host's replicas are current. */
  guard(guest: GuestId, acquire: AcquireDisks): AcquireDisks {
    let admitted: string | undefined;
    return async (xml) => {
      const disks = this.#deps.replicaReader.disksOfDefinition(xml);
      const key = JSON.stringify(disks.map(({ location }) => location));
      await (key === admitted ? acquire(xml) : this.#admit(guest, disks, () => acquire(xml)));
      admitted = key;
    };
  }

  async #admit(guest: GuestId, disks: readonly ClassifiedDisk[], acquire: () => Promise<void>): Promise<void> {
    const { replicaReader, startCheck, policy } = this.#deps;
    const recorded = this.#replicas(guest).recorded.map(({ resource }) => resource);
    if (disks.length + recorded.length === 0) return acquire();
    const pairs = await replicaReader.read(disks);
    // Include the recorded resources: a resource that is down has no device and is missing from `pairs`.
    const resources = [...new Set([...pairs.keys(), ...recorded])];
    const obstacle = this.#startObstacle(guest, resources, pairs);
    startCheck.enforce(guest, { obstacle });
    const isWaived = startCheck.waiver(guest) !== undefined;
    this.#promoting.set(guest, { resources, isWaived });
    try {
      await acquire();
      if (policy.modeOf(guest) === "quorum") await this.#confirmStart(guest, disks, isWaived);
    } finally {
      this.#promoting.delete(guest);
    }
  }

  /** DRBD has lost the resource's peer and is holding back writes or a promotion. Responds within a few seconds. */
  async fencePeer(resource: string): Promise<PeerFenceResponse> {
    const beganMs = performance.now();
    for (;;) {
      const response = await this.#tryFence(resource);
      if (response.kind === "refused")
        this.#report(resource, `${resource} may not continue without its peer: ${response.why}`);
      if (response.kind === "recorded") this.#problems.delete(resource);
      const waitedMs = performance.now() - beganMs;
      if (response.kind !== "pending" || waitedMs >= responseTimeoutMs) return response;
      await delay(pollMs + waitedMs / 10);
    }
  }

  async #tryFence(resource: string): Promise<PeerFenceResponse> {
    const { ownership, policy, home } = this.#deps;
    const users = this.usersOf(resource);
    const owned = users.filter((guest) => ownership.owns(guest));
    if (owned.some((guest) => policy.modeOf(guest) === "gossip")) return { kind: "refused", why: needsQuorum };
    if (owned.length === 0) {
      if (users.some((guest) => ownership.guest(guest)?.arrival !== undefined) || this.#hasUnrecordedGuest())
        return { kind: "pending", why: "a guest that may use it has no claim or state record here yet" };
      const why =
        users.length === 0 ? "no guest of the fleet uses it" : `${home.self} does not own ${users.join(", ")}`;
      return { kind: "refused", why };
    }
    await Promise.all(owned.map((guest) => this.#recordAlone(guest, resource)));
    const waiting = owned.find((guest) => !this.#replicas(guest).isConfirmed(resource));
    if (waiting === undefined) return { kind: "recorded" };
    const replicas = this.#replicas(waiting);
    const isRefused = replicas.mayRecord && replicas.mark(resource, this.#evidence(waiting)) === undefined;
    // A guest that has just started or migrated here appears only in the next poll, so its request stays pending.
    if (
      isRefused &&
      (this.#promoting.has(waiting) ||
        this.#evidence(waiting).isRunning ||
        ownership.guest(waiting)?.phase !== "starting")
    )
      return { kind: "refused", why: `${waiting}: ${replicas.obstacle(resource)}` };
    return {
      kind: "pending",
      why: `no quorum has recorded yet that ${waiting} writes only to the replica on ${home.self}`,
    };
  }

  /** A guest's resources may be unknown just after the agent starts, or while the guest is being adopted. */
  #hasUnrecordedGuest(): boolean {
    const { policy, domains, ownership, records } = this.#deps;
    if (policy.inForce.generation === 0 || domains.observation === undefined) return true;
    return [...domains.byName.values()].some(({ name, state }) => {
      if (!isActive(state) || !policy.promises.has(name) || policy.modeOf(name) !== "quorum") return false;
      const view = ownership.guest(name);
      const isUnread = this.#watched.has(name) && records.get(name)?.replicas === undefined;
      return view?.phase === "adopting" || (view?.owned === true && (view.needsRecord === true || isUnread));
    });
  }

  async #recordAlone(guest: GuestId, resource: string): Promise<void> {
    await this.#deps.recorder
      .amendReplicas(guest, async () => {
        const marked = this.#replicas(guest).mark(resource, this.#evidence(guest));
        return marked === undefined ? [] : [marked];
      })
      .catch((error: unknown) =>
        this.#report(guest, `the replicas of ${guest} cannot be recorded: ${reasonOf(error)}`),
      );
  }

  #startObstacle(guest: GuestId, resources: readonly string[], pairs: ReplicaPairs | undefined): string | undefined {
    const replicas = this.#replicas(guest);
    const isQuorum = this.#deps.policy.modeOf(guest) === "quorum";
    const obstacles = resources.map((resource) => {
      const pair = pairs?.get(resource);
      if (pair?.isUnmanaged === true) return undefined;
      if (isQuorum) return replicas.startObstacle(resource, pair);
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
  async #confirmStart(guest: GuestId, disks: readonly ClassifiedDisk[], isWaived: boolean): Promise<void> {
    const pairs = await this.#observe(guest, disks, (replicas, pair) => ({
      isRunning: false,
      isCleared: replicas.promoted(pair) || (isWaived && pair.isUpToDate),
    }));
    const untilMs = performance.now() + confirmMs;
    for (const [resource, { isPeerInSync, isUnmanaged }] of pairs) {
      if (isUnmanaged) continue;
      const obstacle = this.#replicas(guest).obstacle(resource);
      if (obstacle !== undefined) throw new AgentError("REFUSED", obstacle);
      while (!isPeerInSync && !this.#replicas(guest).isConfirmed(resource)) {
        if (performance.now() >= untilMs || !this.#replicas(guest).mayRecord)
          throw new AgentError("REFUSED", `no quorum has recorded that it writes to ${resource} on this host alone`);
        await delay(pollMs);
      }
    }
  }

  async #poll(guest: GuestId): Promise<void> {
    const { records, replicaReader, ownership, policy } = this.#deps;
    const record = records.get(guest);
    if (record === undefined || !ownership.owns(guest) || policy.modeOf(guest) !== "quorum") return;
    if (this.#observing.has(guest) || this.#promoting.has(guest)) return;
    this.#observing.add(guest);
    try {
      await this.#observe(guest, replicaReader.disksOfRecord(record), (_, { isUnmanaged }) => {
        const { isRunning } = this.#evidence(guest);
        return { isRunning, isCleared: isRunning && isUnmanaged };
      });
      this.#problems.delete(guest);
    } catch (error) {
      this.#report(guest, `the replicas of ${guest} cannot be recorded: ${reasonOf(error)}`);
    } finally {
      this.#observing.delete(guest);
    }
  }

  /** Reads inside the recorder's queue, so that an older observation cannot undo a later `#recordAlone`. */
  async #observe(
    guest: GuestId,
    disks: readonly ClassifiedDisk[],
    evidenceOf: (replicas: Replicas, pair: ReplicaPair) => ReplicaEvidence,
  ): Promise<ReplicaPairs> {
    const { recorder, replicaReader } = this.#deps;
    let pairs: ReplicaPairs = new Map();
    const decide = async (): Promise<RecordedReplicas[]> => {
      pairs = await replicaReader.read(disks);
      const replicas = this.#replicas(guest);
      return [...pairs].flatMap(([name, pair]) => replicas.observe(name, pair, evidenceOf(replicas, pair)) ?? []);
    };
    // A running guest's devices all exist, so the guest no longer uses a resource that is not among them.
    const isRetained = (resource: string) => pairs.has(resource) || !this.#evidence(guest).isRunning;
    await recorder.amendReplicas(guest, decide, isRetained);
    return pairs;
  }

  #evidence(guest: GuestId): ReplicaEvidence {
    const { domains, ownership } = this.#deps;
    const isRunning =
      isActive(domains.byName.get(guest)?.state ?? "shutoff") && ownership.guest(guest)?.hasStaleCopy !== true;
    return { isRunning, isCleared: this.#promoting.get(guest)?.isWaived === true };
  }

  #watch(guest: GuestId): void {
    const { records, replicaReader } = this.#deps;
    const record = records.get(guest);
    if (record !== undefined && replicaReader.isReplicated(record)) this.#watched.add(guest);
    else this.#watched.delete(guest);
  }

  #replicas(guest: GuestId): Replicas {
    return replicasOf(this.#deps, guest);
  }

  #report(subject: string, text: string): void {
    if (this.#problems.get(subject) !== text) this.#deps.eventLog.write({ level: "warning", code: "REPLICA", text });
    this.#problems.set(subject, text);
  }
}
