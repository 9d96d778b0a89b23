import type { ObservedPair } from "@berth/records/replicas/replica-ports";
import type { StateRecord } from "@berth/records/state-record";
import { disksOf } from "@berth/records/written-disks";
import {
  type ClassifiedDisk,
  classifyDisk,
  type DiskSource,
  diskHost,
  type ReplicationState,
  type StorageHost,
  type VolumeResolver,
} from "@berth/storage";

export interface ReplicaPair extends ObservedPair<ClassifiedDisk> {
  readonly state: ReplicationState;
}

export type ReplicaPairs = ReadonlyMap<string, ReplicaPair>;

export class ReplicaReader {
  readonly #host: StorageHost;
  readonly #classify: (source: DiskSource) => ClassifiedDisk;
  readonly #sources = new WeakMap<StateRecord, readonly DiskSource[]>();

  /** The last reading of each disk, by its identity. */
  readonly #readings = new Map<string, { readonly state: ReplicationState | undefined; readonly atMs: number }>();

  constructor(host: StorageHost, classify: (source: DiskSource) => ClassifiedDisk) {
    this.#host = host;
    this.#classify = classify;
  }

  static of(host: StorageHost, policy: { readonly resolveVolume: VolumeResolver | undefined }): ReplicaReader {
    return new ReplicaReader(host, (source) => classifyDisk(source, diskHost(policy.resolveVolume)));
  }

  /** Returns a definition's replicated disks without running a storage tool. */
  disksOfDefinition(xml: string): readonly ClassifiedDisk[] {
    return this.#replicated(sourcesOf(xml));
  }

  disksAt(device: string): readonly ClassifiedDisk[] {
    return this.#replicated([{ type: "block", place: device, servers: [] }]);
  }

  /** Parses no XML, so it is cheap enough for every record of a large fleet. */
  isReplicated({ replicas, disks }: StateRecord): boolean {
    return replicas !== undefined || this.#replicated(disks.map(({ source }) => source)).length > 0;
  }

  /** Runs no storage tool. Includes disks that are attached only to the running guest. */
  disksOfRecord(record: StateRecord): readonly ClassifiedDisk[] {
    const sources = this.#sources.get(record) ?? [
      ...sourcesOf(record.xml),
      ...record.disks.map(({ source }) => source),
    ];
    this.#sources.set(record, sources);
    return this.#replicated(sources);
  }

  /** @throws the storage tool's error */
  read(disks: readonly ClassifiedDisk[]): Promise<ReplicaPairs> {
    return this.recent(disks, 0);
  }

  /** May return a cached reading. Do not use it for decisions about data. */
  async recent(disks: readonly ClassifiedDisk[], maxAgeMs: number): Promise<ReplicaPairs> {
    const pairs = new Map<string, ReplicaPair>();
    for (const disk of disks) {
      const state = await this.#stateOf(disk, maxAgeMs);
      if (state === undefined) continue;
      const other = pairs.get(state.resource);
      pairs.set(state.resource, {
        disk,
        isUnmanaged: state.unmanaged !== undefined,
        hasQuorum: state.hasQuorum,
        linkTimeoutMs: state.linkTimeoutMs,
        state,
        isPrimary: state.role === "primary",
        isUpToDate: state.isUpToDate && other?.isUpToDate !== false,
        isPeerInSync: state.peer.isInSync && other?.isPeerInSync !== false,
      });
    }
    return pairs;
  }

  async rejoin({ backend, location }: ClassifiedDisk, isStale: boolean): Promise<void> {
    await backend.rejoin?.(location, this.#host, isStale);
  }

  async #stateOf({ backend, location, identity }: ClassifiedDisk, maxAgeMs: number) {
    const [last, atMs] = [this.#readings.get(identity ?? ""), performance.now()];
    if (last !== undefined && atMs - last.atMs < maxAgeMs) return last.state;
    const state = await backend.replication?.(location, this.#host);
    if (identity !== undefined) this.#readings.set(identity, { state, atMs });
    return state;
  }

  #replicated(sources: readonly DiskSource[]): ClassifiedDisk[] {
    const devices = sources.filter(
      ({ type, place }) => type === "volume" || type === "block" || place.startsWith("/dev/"),
    );
    const distinct = new Map(devices.map((source) => [source.place, source]));
    return [...distinct.values()].map(this.#classify).filter(({ backend }) => backend.replication !== undefined);
  }
}

function sourcesOf(xml: string): DiskSource[] {
  return xml.includes("<disk") ? disksOf(xml).map(({ source }) => source) : [];
}
