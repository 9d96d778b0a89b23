import type { ReplicationState } from "../backend.ts";

export interface DrbdVolumeStatus {
  readonly disk: string;
  readonly peerDisk: string;
  readonly replication: string;
  readonly sizeKiB: number;
  readonly outOfSyncKiB: number;
}

export interface DrbdStatus {
  readonly role: string;
  readonly peerRole: string;
  readonly connection: string;
  readonly isSuspended: boolean;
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
  const entries = text.matchAll(/^ *(\d+): cs:(\w+) ro:(\w+)\/(\w+) ds:(\w+)\/(\w+) . (.).*\n.* oos:(\d+)/gm);
  const devices = [...entries].flatMap(
    ([, minor, state = "", role = "", peerRole = "", disk = "", peerDisk = "", io, oos]) => {
      const sizeKiB = sizesKiB.get(Number(minor));
      if (sizeKiB === undefined) return [];
      const isConnected = !unconnected.test(state);
      const replication = isConnected ? state.replace(/^Connected$/, "Established") : "Off";
      const connection = isConnected ? "Connected" : state.replace(/^WF.*/, "Connecting");
      const volume = { disk, peerDisk, replication, sizeKiB, outOfSyncKiB: Number(oos) };
      return [{ role, peerRole, connection, isSuspended: io === "s", volume }];
    },
  );
  if (devices.length === 0 || devices.length < sizesKiB.size) return undefined;
  const worst = (values: readonly string[], usual: string) => values.find((value) => value !== usual) ?? usual;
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

/** Parses `drbdsetup events2 --now --statistics RESOURCE`. Undefined if the resource is down. */
export function parseDrbdStatus(output: string): DrbdStatus | undefined {
  const objects = Map.groupBy(
    output.split("\n").map((line) => line.trim().split(/\s+/)),
    ([event, kind]) => (event === "exists" ? kind : undefined),
  );
  const all = (kind: string) =>
    (objects.get(kind) ?? []).map((words) => new Map(words.map((word) => word.split(":", 2) as [string, string])));
  const [[resource], [connection], peerDevices] = [all("resource"), all("connection"), all("peer-device")];
  if (resource === undefined) return undefined;
  const volumes = all("device").map((device) => {
    const peer = peerDevices.find((each) => each.get("volume") === device.get("volume"));
    return {
      disk: device.get("disk") ?? "DUnknown",
      peerDisk: peer?.get("peer-disk") ?? "DUnknown",
      replication: peer?.get("replication") ?? "Off",
      sizeKiB: Number(device.get("size") ?? 0),
      outOfSyncKiB: Number(peer?.get("out-of-sync") ?? 0),
    };
  });
  if (volumes.length === 0) return undefined;
  return {
    role: resource.get("role") ?? "Unknown",
    peerRole: connection?.get("role") ?? "Unknown",
    connection: connection?.get("connection") ?? "StandAlone",
    isSuspended: (resource.get("suspended") ?? "no") !== "no",
    volumes,
  };
}

/** `Consistent` means that a disk was up to date before a reboot and has not seen its peer since. */
export function hasGoodData({ volumes }: DrbdStatus): boolean {
  return volumes.every(({ disk }) => disk === "UpToDate" || disk === "Consistent");
}

/** States in which the peer's `UpToDate` can be trusted. In other states its disk may be about to be overwritten. */
const mirroring = /^(?:Established|Verify[ST]|SyncTarget|PausedSyncT)$/;

export function isPeerInSync({ connection, volumes }: DrbdStatus): boolean {
  const isMirrored = ({ peerDisk, replication }: DrbdVolumeStatus) =>
    peerDisk === "UpToDate" && mirroring.test(replication);
  return connection === "Connected" && volumes.every(isMirrored);
}

export function summarize({ connection, isSuspended, volumes }: DrbdStatus): string {
  const activities = volumes
    .map(({ replication }) => replication)
    .filter((name) => !/^(?:Established|Off)$/.test(name));
  const disks = volumes.map(({ disk, peerDisk }) => `${disk}/${peerDisk}`);
  return [...new Set([connection, ...activities, ...disks]), ...(isSuspended ? ["I/O suspended"] : [])].join(", ");
}

/** Summarizes a resource by its worst volume, because roles, connection and suspension are common to all volumes. */
export function replicationState(resource: string, peer: string, status: DrbdStatus): ReplicationState {
  const total = (key: "sizeKiB" | "outOfSyncKiB") => status.volumes.reduce((sum, volume) => sum + volume[key], 0);
  const isResyncing = status.volumes.some(({ replication }) => /Sync|BitMap/.test(replication));
  return {
    resource,
    role: status.role === "Primary" ? "primary" : "secondary",
    isUpToDate: hasGoodData(status),
    peer: { name: peer, isInSync: isPeerInSync(status) },
    summary: summarize(status),
    ...(isResyncing && { resyncProgress: Math.max(0, 1 - total("outOfSyncKiB") / Math.max(1, total("sizeKiB"))) }),
  };
}
