import { isRecordCurrent, type StateVersion } from "@berth/claims";
import type { WrittenDisk } from "@berth/domain-xml";
import { type FoundDisk, type FoundFirmware, isSameDisk } from "../disks.ts";
import type { RecordedDisk, StateRecord } from "../state-record.ts";
import type { BaseObstacle } from "./base-check.ts";
import type { DiskMoves } from "./disk-moves.ts";
import { canInstall, firmwareNames, hasOriginal } from "./firmware.ts";

export interface StartFacts {
  /** Whether this host wrote the record. */
  readonly isOwn?: boolean;
  /** Set for a readiness check, in which the disks have not been acquired. */
  readonly isForecast?: boolean;
  readonly record: StateRecord & { readonly applied?: boolean };
  /** The recorded disks, or the copies that have replaced them. @default record.disks */
  readonly expected?: readonly RecordedDisk[];
  readonly starting: readonly WrittenDisk[];
  /** Set if the disks that policy moves were inspected at their new paths. */
  readonly moves?: DiskMoves | undefined;
  /** What this host has at the paths of `record.disks` and `record.firmware`, in the same order. */
  readonly disks: readonly FoundDisk[];
  readonly firmware: readonly FoundFirmware[];
  /** The objections to recorded backing images, whether or not the start would use them. */
  readonly bases?: readonly BaseObstacle[];
  /** Whether something other than the guest has written one of its recorded images. */
  readonly hasRewrittenImage?: boolean;
}

export function staleRecord(held: StateVersion | undefined, required: StateVersion | undefined): string | undefined {
  if (isRecordCurrent(held, required)) return undefined;
  if (required?.host.startsWith("/"))
    return `it has had the name ${required.host.slice(1)}, and the last record of that name has not reached this host`;
  return `its last state was recorded on ${required?.host}, and that record has not reached this host`;
}

/** Names the host that has the guest's data. Undefined if the data is available here. */
export function dataObstacle(facts: StartFacts): string | undefined {
  return dataFault(facts)?.why;
}

interface DataFault {
  readonly why: string;
  /** The path or volume of the disk or backing image. */
  readonly source?: string;
  /** The backing image could not be checked. */
  readonly isUnknown?: boolean;
}

export function dataFault(facts: StartFacts): DataFault | undefined {
  const { record, disks, firmware } = facts;
  const ofDisks = (facts.expected ?? record.disks).flatMap((disk, index) => {
    const why = diskObstacle(disk, disks[index], facts);
    return why === undefined ? [] : { why, source: disk.source.place };
  });
  const ofFirmware = record.firmware.map((recorded, index) => {
    const here = firmware[index];
    if (hasOriginal(recorded, here) || canInstall(recorded, here)) return undefined;
    if (recorded.files !== undefined && here?.readOnlyDirectory !== undefined)
      return `its ${firmwareNames[recorded.kind]} from ${record.host} cannot be restored until ${here.readOnlyDirectory} is in ReadWritePaths of berth-agent.service`;
    const where = recorded.shared ? `on storage that ${record.host} has mounted` : `only on ${record.host}`;
    return `its ${firmwareNames[recorded.kind]} (${recorded.path}) can be found ${where}`;
  });
  const isBelow = (path: string) =>
    record.disks.some(
      (disk) =>
        disk.backing.includes(path) && isInUse(disk, facts.starting) && !facts.moves?.sources.has(disk.source.place),
    );
  const base = facts.bases?.find(({ path }) => isBelow(path));
  const ofBase = base && { why: base.why, source: base.path, isUnknown: base.isUnknown };
  const why = ofFirmware.find((obstacle) => obstacle !== undefined);
  return ofDisks[0] ?? ofBase ?? (why === undefined ? undefined : { why });
}

/** Whether the start uses the recorded disk, even below an overlay. An operator may have detached or replaced it. */
function isInUse({ source }: RecordedDisk, starting: readonly WrittenDisk[]): boolean {
  return starting.some((disk) => disk.source.place === source.place || disk.backing.includes(source.place));
}

/** Returns an objection if the start would write to a backing image of the disk that the guest last wrote. */
export function belowOverlay(record: StateRecord, starting: readonly WrittenDisk[]): string | undefined {
  for (const disk of record.disks.filter((each) => !isInUse(each, starting))) {
    const below = starting.find(({ source }) => disk.backing.includes(source.place));
    if (below !== undefined)
      return `it last wrote to ${disk.source.place} on ${record.host}, and would start from its backing image ${below.source.place}`;
  }
  return undefined;
}

function diskObstacle(
  disk: RecordedDisk,
  here: FoundDisk | undefined,
  { starting, record: { host }, isOwn, isForecast, moves }: StartFacts,
): string | undefined {
  if (here === undefined || !isInUse(disk, starting)) return undefined;
  const { place } = disk.source;
  const { status } = here;
  const where = disk.shared ? `on storage that ${host} has` : `on ${host}`;
  const moved = moves?.sources.get(place);
  if (moved !== undefined) {
    const subject = `policy moves its disk ${place} to ${moved.place}, which`;
    if (status.is === "unknown") return `${subject} cannot be checked: ${status.why}`;
    if (isForecast && here.awaitsAcquire && (disk.shared || isOwn)) return undefined;
    if (status.is === "missing") return `${subject} is missing; the data is ${where}`;
    // Another host may have an older policy than the record, and an old copy at the path that this policy names.
    if (isOwn || isSameDisk(disk, here)) return undefined;
    return `${subject} is not the disk that it last wrote; the data is ${where}`;
  }
  if (status.is === "unknown") return `its disk ${place} cannot be checked: ${status.why}`;
  // The owner could not inspect the disk either, so only its kind of storage is known.
  if (disk.ids.length === 0) {
    const isLocalFile = status.is === "present" && !here.shared;
    return (disk.shared ? !isLocalFile : isOwn) ? undefined : `its disk ${place} is ${where}`;
  }
  if (isForecast && here.awaitsAcquire && disk.shared) return undefined;
  if (status.is === "missing")
    return `its disk ${place} is missing${status.why ? ` (${status.why})` : ""}; the data is ${where}`;
  return isSameDisk(disk, here) ? undefined : `${place} is not the disk that it last wrote; the data is ${where}`;
}
