/** Which stores a guest's disks are on, as this host sees them. */
import { dirname } from "node:path";
import type { LateWrites } from "@berth/claims";
import { type GuestDisk, guestDisks, parseXml } from "@berth/domain-xml";
import type { GuestPromise } from "@berth/model";
import type { RecordedDisk, StateRecord } from "@berth/p2p/state-record";
import { statedText } from "@berth/planner";
import {
  classifyDisk,
  type DiskHost,
  diskHost,
  inspectDisks,
  isOnScsiUnits,
  isSameDisk,
  type StorageHost,
  type StoreState,
} from "@berth/storage";
import { promisedDefinition } from "../policy/promised-definition.ts";

export interface Store {
  readonly name: string;
  readonly probe: (host: StorageHost, deadlineMs: number) => Promise<StoreState>;
  /** Stands for a share or pool that is missing here. The readiness check reports those itself. */
  readonly isAbsent?: true;
}

export interface StoredDisk {
  readonly place: string;
  readonly store: Store | undefined;
  /** `unless severed`: none, provided that the host can destroy QEMU's connections. `unless reserved`: possible without `scsi_reservations`. */
  readonly lateWrites: LateWrites | "unless severed" | "unless reserved";
  /** A device can appear or vanish without a change to the mount table. */
  readonly isDevice: boolean;
}

export interface StoreBasis {
  readonly promise: GuestPromise;
  readonly record: StateRecord | undefined;
  readonly runsHere: boolean;
  /** It may start on other data than it last wrote. */
  readonly isWaived: boolean;
}

/** @param before a running guest goes on using a share that was unmounted, or a device that has vanished */
export function storedDisks(basis: StoreBasis, host: DiskHost, before: readonly StoredDisk[]): readonly StoredDisk[] {
  const { record, runsHere, isWaived } = basis;
  return disksOf(basis).map((disk) => {
    const { place, type } = disk;
    const { backend, location } = classifyDisk(disk, host);
    const name = backend.store?.(location);
    const isLocked = backend.locksReachPeers && disk.exclusive && location.file?.mount.localLocks === undefined;
    const needsSevering = location.network !== undefined && backend.acquire === undefined;
    const isReservable = location.device !== undefined && isOnScsiUnits(location.device) && disk.exclusive;
    const outliving = isLocked ? "locked" : isReservable ? "unless reserved" : "possible";
    const lateWrites = backend.writesOutliveQemu ? outliving : needsSevering ? "unless severed" : "none";
    const found = { place, lateWrites, isDevice: type === "block" || location.device !== undefined } as const;
    const { probe } = backend;
    if (name !== undefined && probe !== undefined)
      return { ...found, store: { name, probe: (...args) => probe(location, ...args) } };
    const earlier = runsHere ? before.find((each) => each.place === place) : undefined;
    if (earlier?.store !== undefined && !earlier.store.isAbsent) return earlier;
    if (type === "volume" && host.resolveVolume !== undefined && host.resolveVolume(place) === undefined)
      return { ...found, store: absentPool(place) };
    const recorded = record?.disks.find(({ source }) => source.place === place);
    const wasOnShare = recorded?.shared === true && recorded.ids.length > 0 && (runsHere || !isWaived);
    const isUnmounted = wasOnShare && type === "file" && !backend.shared;
    return { ...found, store: isUnmounted ? absentShare(recorded) : undefined };
  });
}

const parsed = new WeakMap<StateRecord, readonly GuestDisk[]>();

/** Changed policy may have removed the very disk whose store is lost, and the next start follows policy. */
function disksOf({ promise, record, runsHere }: StoreBasis): readonly GuestDisk[] {
  const promised = promisedDefinition(promise);
  if (record === undefined || (!runsHere && promised.isStated && record.policy?.stated !== statedText(promise)))
    return promised.disks.filter(({ exclusive }) => exclusive);
  if (!record.disks.some(({ shared }) => shared)) return [];
  const disks = parsed.get(record) ?? writtenDisksOf(record);
  parsed.set(record, disks);
  return disks;
}

/** The recorded sources lack the user and the secret. */
function writtenDisksOf({ xml, disks }: StateRecord): readonly GuestDisk[] {
  const parse = parseXml(xml);
  const defined = parse.ok ? guestDisks(parse.root) : [];
  return disks.map(
    ({ source }) => defined.find(({ place }) => place === source.place) ?? { ...source, exclusive: true, offset: -1 },
  );
}

function absentPool(volume: string): Store {
  const why = "it is missing or inactive, or lacks a volume";
  return { name: `pool ${volume.split("/")[0]}`, probe: async () => ({ is: "lacks", why }), isAbsent: true };
}

/** On the share's own server the disk is a local file. */
function absentShare(disk: RecordedDisk): Store {
  const directory = dirname(disk.source.place);
  const probe = async ({ self }: StorageHost): Promise<StoreState> => {
    const [here] = await inspectDisks([disk.source], diskHost(), self);
    return here && isSameDisk(disk, here) ? { is: "responds" } : { is: "lacks", why: "no share is mounted there" };
  };
  return { name: `directory ${directory}`, probe, isAbsent: true };
}
