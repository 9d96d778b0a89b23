/** Keeps a guest off an image that policy gives it, but that lacks its last writes. */

import { versionHost } from "@berth/claims";
import { hasLeftByCommand, isStated, versionsAtStart } from "../disk-versions.ts";
import { type FileStamp, type FoundDisk, isSameImage, sourceAt } from "../disks.ts";
import type { BasePorts, DiskPorts, PolicyPorts } from "../ports.ts";
import type { DiskVersion } from "../record-extension.ts";
import type { StateRecord } from "../state-record.ts";
import { all, type Task } from "../task.ts";
import { disksOf, isNewDisk } from "../written-disks.ts";
import type { CopyObstacle } from "./copy-check.ts";

export type OutdatedDiskPorts = Pick<BasePorts, "self"> &
  Pick<DiskPorts, "inspectDisks" | "imageDigest"> &
  Pick<PolicyPorts, "promisedDisks">;

interface Circumstances {
  /** The images that the guest has together with those of `xml`. */
  readonly beside?: readonly string[];
  /** The guest still writes to its image, so no digest of that would ever be finished. */
  readonly isWriting?: boolean;
}

export function* outdatedDisk(
  ports: OutdatedDiskPorts,
  record: StateRecord | undefined,
  xml: string,
  { beside = [], isWriting = false }: Circumstances = {},
): Task<CopyObstacle | undefined> {
  const disks = disksOf(xml);
  if (record === undefined || !disks.some(({ source }) => isNewDisk(record, source.place))) return undefined;
  const versions = versionsAtStart(record, xml, disks);
  const present = new Set([...beside, ...disks.flatMap(({ source, backing }) => [source.place, ...backing])]);
  for (const { target, source } of disks) {
    const { place } = source;
    const version = versions[place];
    if (version === undefined || present.has(version.latest)) continue;
    // A revert may return to the image of an internal snapshot, and a restore or `virsh edit` may choose any new one.
    if (version.is === "stated" && record.extension?.history?.revertsTo.includes(place)) continue;
    const isByPolicy = () =>
      !hasLeftByCommand(xml, target) && isStated(ports.promisedDisks(record.guest, record), place);
    // Only the whole definition shows which disk a new one replaces.
    if (version.is === "copy" && (beside.length > 0 || !isByPolicy())) continue;
    const latest = record.disks.find((disk) => disk.source.place === version.latest)?.source;
    const [here, there] = yield* ports.inspectDisks([source, latest ?? sourceAt(version.latest)]);
    const problem = yield* problemOf(ports, record, version, here as FoundDisk, there as FoundDisk, isWriting);
    if (problem !== undefined) return { why: `its disk ${place} ${problem}`, source: place, isUnknown: false };
  }
  return undefined;
}

/** @param there what this host has at the path of the image that the guest last wrote */
function* problemOf(
  ports: OutdatedDiskPorts,
  record: StateRecord,
  { is, latest, writtenMs, hasSnapshot }: DiskVersion,
  here: FoundDisk,
  there: FoundDisk,
  isWriting: boolean,
): Task<string | undefined> {
  const trustsTime = is === "copy" && !hasSnapshot;
  // Other checks report a disk that is missing, and a device has no time by which to judge a new copy.
  const isTimeless = here.status.is === "present" && here.stamp === undefined;
  if (here.status.is === "missing" || isSameImage(here, there) || (trustsTime && isTimeless)) return undefined;
  const last = `the guest last wrote to ${hasSnapshot ? "the snapshot overlay " : ""}${latest}`;
  const remedy = hasSnapshot
    ? "name that overlay in the policy, with its format"
    : "name that one in the policy, or repeat the copy if this is one";
  // Whatever an empty mount point or another host's local storage has at that path says nothing about the image.
  const isAway =
    there.status.is === "unknown" ||
    there.mount !== (record.extension?.mounts?.[latest] ?? there.mount) ||
    (!there.shared && record.host !== versionHost(ports.self));
  if (isAway || there.status.is === "missing") {
    if (here.stamp !== undefined && writtenMs !== undefined && isOlder(here.stamp, writtenMs))
      return `is outdated: ${last} after this file was made; bring that one back`;
    const isProven = trustsTime && writtenMs !== undefined && here.stamp !== undefined;
    return isAway && !isProven ? `may be outdated: ${last}, whose storage is missing here; bring that back` : undefined;
  }
  if (here.status.is !== "present" || there.status.is !== "present")
    return `may be outdated: ${last}, and the agent cannot examine both; let it read their directories`;
  if (here.stamp === undefined || there.stamp === undefined)
    return trustsTime ? undefined : `may be outdated: ${last}; name that one in the policy`;
  const [isEarlier, isSameSize] = [isOlder(here.stamp, there.stamp.modifiedMs), here.stamp.bytes === there.stamp.bytes];
  if (trustsTime ? !isEarlier : isSameSize && here.stamp.modifiedMs === there.stamp.modifiedMs) return undefined;
  // The times prove no more: `touch` makes an original look copied back, and two servers' clocks can differ.
  const digests =
    isSameSize && !isWriting ? yield* all([here, there].map(({ path = "" }) => ports.imageDigest(path))) : [];
  const [one, other] = digests;
  if (one !== undefined && one === other) return undefined;
  if (isEarlier) return `is outdated: ${last}, which is newer; ${remedy}`;
  return digests.includes(undefined)
    ? `may be outdated: ${last}, and the two are still being compared`
    : `may be outdated: ${last}, which has other content; ${remedy}`;
}

/** Tools such as tar and scp keep only the whole seconds of a file's time. */
function isOlder({ modifiedMs }: FileStamp, thanMs: number): boolean {
  return modifiedMs < thanMs && modifiedMs !== thanMs - (thanMs % 1_000);
}
