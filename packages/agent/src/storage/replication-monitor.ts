import type { GuestId, HostId } from "@berth/claims";
import type { ReplicaReport } from "@berth/p2p/agent-notice";
import { reasonOf } from "@berth/runtime/agent-error";
import { devicePath } from "@berth/storage/volumes";
import type { HostContext } from "../core/host-context.ts";
import { ReplicatedValue } from "../core/replicated-value.ts";
import type { NoticeHandlers, NoticeOf, Service } from "../core/service.ts";
import type { StateRecordStore } from "./records/state-record-store.ts";
import type { ReplicaController } from "./replica-controller.ts";
import type { ReplicaPairs, ReplicaReader } from "./replica-reader.ts";

interface Dependencies extends Pick<HostContext, "clock" | "network" | "domains"> {
  readonly policy: Pick<HostContext["policy"], "promises">;
  readonly records: Pick<StateRecordStore, "get">;
  readonly replicas: Pick<ReplicaController, "guests">;
  readonly replicaReader: Pick<ReplicaReader, "disksOfRecord" | "disksAt" | "recent">;
}

/** A replica of a pool's volume. `guest` is the volume's own name if no guest has it. */
export interface WatchedVolume extends Pick<ReplicaReport, "guest" | "resource"> {
  /** What DRBD's state does not show. */
  readonly problem: string | undefined;
  /** DRBD's one-line state, which is much cheaper to read than a report. */
  readonly state: string;
}

/** Slightly above the replica controller's poll interval, so that status needs no extra tool runs. */
const maxAgeMs = 3_000;
/** The report of a volume whose state has not changed may still depend on its configuration. */
const steadyAgeMs = 60_000;
/** Limits that keep a notice within its maximum size. */
const limits = { reports: 400, chars: 500 };

/** Publishes the state of this host's replicas. A host that never had any sends nothing. */
export class ReplicationMonitor implements Service {
  readonly handlers: NoticeHandlers;
  /** Set once the jobs exist, on which the reconciler depends. */
  volumes: { watched(): readonly WatchedVolume[] } = { watched: () => [] };
  readonly #deps: Dependencies;
  readonly #replicated: ReplicatedValue<"replication">;
  readonly #readings = new Map<string, { readonly pairs: ReplicaPairs; readonly atMs: number }>();
  #states: ReadonlyMap<string, string> = new Map();
  #notice: NoticeOf<"replication"> | undefined;
  #isReading = false;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
    this.#replicated = new ReplicatedValue(dependencies, "replication", () => this.#notice);
    this.handlers = this.#replicated.handlers;
  }

  reports(): ReadonlyMap<HostId, { readonly replicas: readonly ReplicaReport[] }> {
    return this.#replicated.values();
  }

  tick(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    void this.#refresh().finally(() => {
      this.#isReading = false;
    });
  }

  onPeerUp(host: HostId): void {
    this.#replicated.onPeerUp(host);
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    this.#replicated.onMembersChanged(members);
  }

  async #refresh(): Promise<void> {
    const { replicas, policy, domains } = this.#deps;
    const volumes = this.volumes.watched();
    if (volumes.length + replicas.guests.size === 0 && !this.#notice?.replicas.length) return;
    let reports: ReplicaReport[] = [];
    const active = domains.activeGuests();
    for (const guest of [...replicas.guests])
      if (policy.promises.has(guest) || active.has(guest)) reports.push(...(await this.#read(guest)));
    const before = this.#states;
    this.#states = new Map(
      volumes.map(({ resource, state, problem }) => [resource, problem === undefined ? state : ""]),
    );
    for (const name of this.#readings.keys()) if (!this.#states.has(name)) this.#readings.delete(name);
    for (const { guest, resource, problem, state } of volumes) {
      const ageMs = before.get(resource) !== state ? 0 : state.includes("Sync") ? maxAgeMs : steadyAgeMs;
      if (problem !== undefined) {
        const recorded = reports.find((report) => report.resource === resource);
        const [role, summary] = [recorded?.role ?? "secondary", problem.slice(0, limits.chars)];
        const others = reports.filter((report) => report !== recorded);
        reports = [...others, { guest: recorded?.guest ?? guest, resource, role, isInSync: false, summary }];
      } else if (!reports.some((report) => report.resource === resource))
        reports.push(...(await this.#describe(guest, [resource], this.#readVolume(resource, ageMs))));
    }
    if (reports.length === 0 && this.#notice === undefined) return;
    const ordered = reports.toSorted((a, b) => Number(a.isInSync) - Number(b.isInSync));
    this.#notice = { kind: "replication", replicas: ordered.slice(0, limits.reports) };
    this.#replicated.publish();
  }

  async #read(guest: GuestId): Promise<readonly ReplicaReport[]> {
    const { records, replicaReader } = this.#deps;
    const record = records.get(guest);
    if (record === undefined) return [];
    const resources = record.replicas?.map(({ resource }) => resource) ?? ["DRBD"];
    const read = async () => replicaReader.recent(replicaReader.disksOfRecord(record), maxAgeMs);
    return this.#describe(guest, resources, read());
  }

  async #readVolume(name: string, ageMs: number): Promise<ReplicaPairs> {
    const { replicaReader } = this.#deps;
    const last = this.#readings.get(name);
    if (last !== undefined && performance.now() - last.atMs < ageMs) return last.pairs;
    this.#readings.delete(name);
    const pairs = await replicaReader.recent(replicaReader.disksAt(devicePath(name)), 0);
    if (pairs.size > 0) this.#readings.set(name, { pairs, atMs: performance.now() });
    return pairs;
  }

  /** @param resources what is reported as unknown if the reading fails */
  async #describe(
    guest: GuestId,
    resources: readonly string[],
    reading: Promise<ReplicaPairs>,
  ): Promise<readonly ReplicaReport[]> {
    try {
      return [...(await reading)].map(([resource, { isUpToDate, isPeerInSync, state }]) => ({
        guest,
        resource,
        role: state.role,
        isInSync: isUpToDate && isPeerInSync,
        isSuspended: state.isSuspended === true,
        summary: state.summary.slice(0, limits.chars),
        ...(state.resyncProgress !== undefined && { resyncPercent: Math.floor(100 * state.resyncProgress) }),
        // A resource with a quorum of its own fails over, and so is no finding.
        ...(state.unmanaged !== undefined &&
          state.hasQuorum === undefined && { unmanaged: state.unmanaged.slice(0, limits.chars) }),
      }));
    } catch (error) {
      const summary = reasonOf(error).slice(0, limits.chars);
      return resources.map((resource) => ({ guest, resource, role: "unknown", isInSync: false, summary }));
    }
  }
}
