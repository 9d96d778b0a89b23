import { formatDuration } from "@berth/model";
import type { ReplicationState } from "../backend.ts";

/** One volume, paired with one peer that has a disk. */
export interface DrbdVolumeStatus {
  /** This host has no disk by design, and uses those of its peers. */
  readonly isClient?: boolean;
  readonly peer?: string | undefined;
  readonly disk: string;
  readonly peerDisk: string;
  readonly replication: string;
  readonly sizeKiB: number;
  readonly outOfSyncKiB: number;
  /** DRBD's estimate for a resynchronization that takes at least another minute. */
  readonly minutesLeft?: number;
}

export interface DrbdStatus {
  readonly role: string;
  readonly peerRole: string;
  readonly connection: string;
  readonly isSuspended: boolean;
  /** Only DRBD 9 reports this. It is also true where no quorum is configured. */
  readonly hasQuorum?: boolean;
  readonly volumes: readonly DrbdVolumeStatus[];
}

/** The disconnected states of DRBD 8.4, which reports connection and replication state in a single field. */
const unconnected =
  /^(?:StandAlone|Disconnecting|Unconnected|Timeout|BrokenPipe|NetworkFailure|ProtocolError|TearDown|WFConnection|WFReportParams)$/;

/**
 * Parses `/proc/drbd`, which can be polled without starting a process. Returns undefined unless it lists all the given
 * devices; DRBD 9 lists none.
 *
 * @param sizesKiB device sizes by minor number
 */
export function parseProcDrbd(text: string, sizesKiB: ReadonlyMap<number, number>): DrbdStatus | undefined {
  const entries = text.matchAll(
    /^ *(\d+): cs:(\w+) ro:(\w+)\/(\w+) ds:(\w+)\/(\w+) . (.).*\n.* oos:(\d+)(?:\n.*\n\s*finish: (\d+):(\d+))?/gm,
  );
  const devices = [...entries].flatMap(
    ([, minor, state = "", role = "", peerRole = "", disk = "", peerDisk = "", io, oos, hours, minutes]) => {
      const sizeKiB = sizesKiB.get(Number(minor));
      if (sizeKiB === undefined) return [];
      const isConnected = !unconnected.test(state);
      const replication = isConnected ? state.replace(/^Connected$/, "Established") : "Off";
      const connection = isConnected ? "Connected" : state.replace(/^WF.*/, "Connecting");
      const minutesLeft = 60 * Number(hours) + Number(minutes);
      const volume = {
        disk,
        peerDisk,
        replication,
        sizeKiB,
        outOfSyncKiB: Number(oos),
        ...(minutesLeft > 0 && { minutesLeft }),
      };
      return [{ role, peerRole, connection, isSuspended: io === "s", volume }];
    },
  );
  if (devices.length === 0 || devices.length < sizesKiB.size) return undefined;

  return {
    role: worst(
      devices.map(({ role }) => role),
      "Secondary",
    ),
    peerRole: worst(
      devices.map(({ peerRole }) => peerRole),
      "Secondary",
    ),
    connection: worst(
      devices.map(({ connection }) => connection),
      "Connected",
    ),
    isSuspended: devices.some(({ isSuspended }) => isSuspended),
    volumes: devices.map(({ volume }) => volume),
  };
}

function worst(values: readonly string[], usual: string): string {
  return values.find((value) => value !== usual) ?? usual;
}

/** Parses `drbdsetup events2 --now --statistics RESOURCE`. Undefined if the resource is down. */
export function parseDrbdStatus(output: string, diskless: readonly string[] = []): DrbdStatus | undefined {
  const objects = Map.groupBy(
    output.split("\n").map((line) => line.trim().split(/\s+/)),
    ([event, kind]) => (event === "exists" ? kind : undefined),
  );
  const all = (kind: string) =>
    (objects.get(kind) ?? []).map((words) => new Map(words.map((word) => word.split(":", 2) as [string, string])));
  const [[resource], devices] = [all("resource"), all("device")];
  if (resource === undefined || devices.length === 0) return undefined;
  // The configuration names the diskless nodes too, because the kernel may not know that of a disconnected one.
  const peerDevices = all("peer-device").filter(
    (each) => each.get("peer-client") !== "yes" && !diskless.includes(each.get("conn-name") ?? ""),
  );
  const volumes = devices.flatMap((device) => {
    const peers = peerDevices.filter((each) => each.get("volume") === device.get("volume"));
    return (peers.length === 0 ? [undefined] : peers).map((peer) => ({
      isClient: device.get("client") === "yes",
      peer: peer?.get("peer-node-id"),
      disk: device.get("disk") ?? "DUnknown",
      peerDisk: peer?.get("peer-disk") ?? "DUnknown",
      replication: peer?.get("replication") ?? "Off",
      sizeKiB: Number(device.get("size") ?? 0),
      outOfSyncKiB: Number(peer?.get("out-of-sync") ?? 0),
    }));
  });
  const links = all("connection").filter((each) => volumes.some(({ peer }) => peer === each.get("peer-node-id")));
  const ofLinks = (key: string, absent: string) =>
    links.length === 0 ? [absent] : links.map((each) => each.get(key) ?? absent);
  const hasOtherPrimary = all("connection").some((each) => each.get("role") === "Primary");
  return {
    role: resource.get("role") ?? "Unknown",
    peerRole: hasOtherPrimary ? "Primary" : worst(ofLinks("role", "Unknown"), "Secondary"),
    connection: worst(ofLinks("connection", "StandAlone"), "Connected"),
    ...(devices.every((each) => each.has("quorum")) && {
      hasQuorum: devices.every((each) => each.get("quorum") === "yes"),
    }),
    isSuspended: (resource.get("suspended") ?? "no") !== "no",
    volumes,
  };
}

/** `Consistent` means that a disk was up to date before a reboot and has not seen its peer since. */
export function hasGoodData(status: DrbdStatus): boolean {
  return status.volumes.every(({ disk, isClient }) =>
    isClient ? hasPeerInSync(status) : disk === "UpToDate" || disk === "Consistent",
  );
}

/** States in which the peer's `UpToDate` can be trusted. In other states its disk may be about to be overwritten. */
const mirroring = /^(?:Established|Verify[ST]|SyncTarget|PausedSyncT)$/;

function isMirrored({ peerDisk, replication }: DrbdVolumeStatus): boolean {
  return peerDisk === "UpToDate" && mirroring.test(replication);
}

/** Whether every peer that has a disk is in sync. */
export function isPeerInSync({ connection, volumes }: DrbdStatus): boolean {
  return connection === "Connected" && volumes.every(isMirrored);
}

function hasPeerInSync({ volumes }: DrbdStatus): boolean {
  return [...Map.groupBy(volumes, ({ peer }) => peer).values()].some((ofPeer) => ofPeer.every(isMirrored));
}

export function summarize({ connection, isSuspended, hasQuorum, volumes }: DrbdStatus): string {
  const activities = volumes
    .map(({ replication }) => replication)
    .filter((name) => !/^(?:Established|Off)$/.test(name));
  const minutesLeft = Math.max(0, ...volumes.map((volume) => volume.minutesLeft ?? 0));
  const disks = volumes.map(({ disk, peerDisk }) => `${disk}/${peerDisk}`);
  return [
    ...new Set([connection, ...activities, ...disks]),
    ...(minutesLeft > 0 ? [`about ${formatDuration(60 * minutesLeft)} left`] : []),
    ...(hasQuorum === false ? ["no quorum"] : []),
    ...(isSuspended ? ["I/O suspended"] : []),
  ].join(", ");
}

/**
 * Summarizes a resource by its worst volume, because roles, connection and suspension are common to all volumes.
 * @param usesQuorum DRBD itself keeps a replica that lags from being used, so one peer in sync is enough
 */
export function replicationState(
  resource: string,
  peer: string,
  status: DrbdStatus,
  usesQuorum = false,
): ReplicationState {
  const total = (key: "sizeKiB" | "outOfSyncKiB") => status.volumes.reduce((sum, volume) => sum + volume[key], 0);
  const isResyncing = status.volumes.some(({ replication }) => /Sync|BitMap/.test(replication));
  return {
    resource,
    role: status.role === "Primary" ? "primary" : "secondary",
    isUpToDate: hasGoodData(status),
    peer: { name: peer, isInSync: usesQuorum ? hasPeerInSync(status) : isPeerInSync(status) },
    // A `Consistent` disk has not been compared with the others since its host booted.
    ...(usesQuorum && {
      hasQuorum: status.hasQuorum === true && status.volumes.every(({ disk }) => disk !== "Consistent"),
    }),
    ...(status.isSuspended && { isSuspended: true }),
    summary: summarize(status),
    ...(isResyncing && { resyncProgress: Math.max(0, 1 - total("outOfSyncKiB") / Math.max(1, total("sizeKiB"))) }),
  };
}
