/** Maps a guest's disks to stores. A store is a unit of shared storage that can be probed. */
import { dirname } from "node:path";
import type { HostId, LateWrites } from "@berth/claims";
import { type GuestDisk, guestDisks, parseXml } from "@berth/domain-xml";
import { fencedDisk } from "@berth/host-policy/fenced-disks";
import { promisedDefinition } from "@berth/host-policy/promised-definition";
import { hasLocks, lateWriteStoppers, type ProtectionSettings } from "@berth/host-policy/write-protection";
import type { GuestPromise } from "@berth/model";
import { statedText } from "@berth/planner";
import type { RecordedDisk, StateRecord } from "@berth/records/state-record";
import {
  type DiskHost,
  diskHost,
  FenceCoverage,
  type FencedDisk,
  inspectDisks,
  isSameDisk,
  type StorageHost,
  type StoreState,
} from "@berth/storage";

export interface Store {
  readonly name: string;
  readonly probe: (host: StorageHost, deadlineMs: number) => Promise<StoreState>;
  /** Marks a placeholder for a share or pool that is missing on this host. The readiness check reports those itself. */
  readonly isAbsent?: true;
}

export interface StoredDisk {
  readonly place: string;
  readonly store: Store | undefined;
  /** Set if QEMU has its own connections to the store. */
  readonly isDataPort?: (port: number) => boolean;
  readonly lateWrites: LateWrites;
  /** Set if this host can rule out late writes by destroying QEMU's connections. */
  readonly isSeverable?: true;
  /** Whether the disk is a device, which can appear or vanish without a change to the mount table. */
  readonly isDevice: boolean;
}

export interface FencedHost extends DiskHost {
  readonly self: HostId;
  readonly settings: ProtectionSettings;
}

export interface StoreBasis {
  readonly promise: GuestPromise;
  readonly record: StateRecord | undefined;
  readonly runsHere: boolean;
  /** Whether the guest may start from data other than what it last wrote. */
  readonly isWaived: boolean;
}

/** @param before the previous result, since a running guest keeps using an unmounted share or a vanished device */
export function storedDisks(basis: StoreBasis, host: FencedHost, before: readonly StoredDisk[]): readonly StoredDisk[] {
  const { record, runsHere, isWaived } = basis;
  return disksOf(basis).map((disk) => {
    const { place, type } = disk;
    const located = fencedDisk(disk, host);
    const { backend, location } = located;
    const name = backend.store?.(location);
    const isDevice = type === "block" || location.device !== undefined;
    const { probe, isDataPort } = backend;
    const found = {
      place,
      isDevice,
      ...lateWritesOf(located, disk.exclusive, host),
      ...(isDataPort && { isDataPort: (port: number) => isDataPort(location, port) }),
    };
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

function lateWritesOf(
  disk: FencedDisk,
  isExclusive: boolean,
  host: FencedHost,
): Pick<StoredDisk, "lateWrites" | "isSeverable"> {
  const { backend, location } = disk;
  const isSeverable = location.network !== undefined && backend.acquire === undefined;
  if (!backend.writesOutliveQemu && !isSeverable) return { lateWrites: "none" };
  if (isExclusive && hasLocks(disk)) return { lateWrites: "locked" };
  // Ignore the watchdog device, which is fed while the host has its lease. Ignore reservations for a shareable disk,
  // which is not acquired.
  const settings = { ...host.settings, watchdog: "none", ...(!isExclusive && { scsiReservations: false }) };
  const stoppers = lateWriteStoppers(disk, settings, new FenceCoverage(fencingOf(host), host.self, host));
  return { lateWrites: stoppers.length > 0 ? "fenced" : "possible", ...(isSeverable && { isSeverable }) };
}

function fencingOf({ settings: { fencing }, self }: FencedHost): ProtectionSettings["fencing"] {
  return fencing && { ...fencing, devices: fencing.devices.filter(({ hosts }) => Object.hasOwn(hosts, self)) };
}

const parsed = new WeakMap<StateRecord, readonly GuestDisk[]>();

/** For a stopped guest a changed policy overrides the record, since it may have removed the disk on a lost store. */
function disksOf({ promise, record, runsHere }: StoreBasis): readonly GuestDisk[] {
  const promised = promisedDefinition(promise);
  if (record === undefined || (!runsHere && promised.isStated && record.policy?.stated !== statedText(promise)))
    return promised.disks.filter(({ exclusive }) => exclusive);
  if (!record.disks.some(({ shared }) => shared)) return [];
  const disks = parsed.get(record) ?? writtenDisksOf(record);
  parsed.set(record, disks);
  return disks;
}

/** Prefers the definition's disks, since the recorded sources lack the user and the secret. */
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

/** A placeholder for an unmounted share. Its probe succeeds on the share's server, where the disk is a local file. */
function absentShare(disk: RecordedDisk): Store {
  const directory = dirname(disk.source.place);
  const probe = async ({ self }: StorageHost): Promise<StoreState> => {
    const [here] = await inspectDisks([disk.source], diskHost(), self);
    return here && isSameDisk(disk, here) ? { is: "responds" } : { is: "lacks", why: "no share is mounted there" };
  };
  return { name: `directory ${directory}`, probe, isAbsent: true };
}
