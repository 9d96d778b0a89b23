/** Keeps a guest off an image that policy gives it, but that lacks its last writes. */

import { versionHost } from "@berth/claims";
import { diskVersions, hasLeftByCommand, isStated } from "../disk-versions.ts";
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

/** @param beside the images that the guest has together with those of `xml` */
export function* outdatedDisk(
  ports: OutdatedDiskPorts,
  record: StateRecord | undefined,
  xml: string,
  beside: readonly string[] = [],
): Task<CopyObstacle | undefined> {
  const disks = disksOf(xml);
  const isOpened = (place: string) => !isNewDisk(record, place);
  if (record === undefined || disks.every(({ source }) => isOpened(source.place))) return undefined;
  const promised = ports.promisedDisks(record.guest, record);
  const versions = diskVersions(record, { xml, disks, isOpened, promised: () => promised });
  const present = new Set([...beside, ...disks.flatMap(({ source, backing }) => [source.place, ...backing])]);
  for (const { target, source } of disks) {
    const { place } = source;
    const version = versions[place];
    if (version === undefined || present.has(version.latest) || hasLeftByCommand(xml, target)) continue;
    // Only an operator's own edit or revert leads to these images.
    if (version.is === "stated" || (version.is === "copy" && !isStated(promised, place))) continue;
    const latest = record.disks.find((disk) => disk.source.place === version.latest)?.source;
    const [here, there] = yield* ports.inspectDisks([source, latest ?? sourceAt(version.latest)]);
    const problem = yield* problemOf(ports, record, version, here as FoundDisk, there as FoundDisk);
    if (problem !== undefined) return { why: `its disk ${place} ${problem}`, source: place, isUnknown: false };
  }
  return undefined;
}

/** @param there what this host has at the path of the image that the guest last wrote */
function* problemOf(
  ports: OutdatedDiskPorts,
  record: StateRecord,
  { is, latest, writtenMs }: DiskVersion,
  here: FoundDisk,
  there: FoundDisk,
): Task<string | undefined> {
  // Other checks report a disk that is missing, and a device has no time by which to judge a new copy.
  if (here.status.is !== "present" || isSameImage(here, there) || (is === "copy" && here.stamp === undefined))
    return undefined;
  const last = `the guest last wrote to ${latest}`;
  const remedy = "name that one in the policy, or copy it again";
  // Whatever an empty mount point or another host's local storage has at that path says nothing about the image.
  const isAway =
    there.status.is === "unknown" ||
    there.mount !== (record.extension?.mounts?.[latest] ?? there.mount) ||
    (!there.shared && record.host !== versionHost(ports.self));
  if (isAway || there.status.is === "missing") {
    if (here.stamp !== undefined && writtenMs !== undefined && isOlder(here.stamp, writtenMs))
      return `is outdated: ${last} after this file was made; bring that one back`;
    const isProven = is === "copy" && writtenMs !== undefined;
    return isAway && !isProven ? `may be outdated: ${last}, whose storage is missing here; bring that back` : undefined;
  }
  if (here.stamp === undefined || there.stamp === undefined)
    return is === "copy" ? undefined : `may be outdated: ${last}; name that one in the policy`;
  const [isEarlier, isSameSize] = [isOlder(here.stamp, there.stamp.modifiedMs), here.stamp.bytes === there.stamp.bytes];
  if (is === "copy" ? !isEarlier : isSameSize && here.stamp.modifiedMs === there.stamp.modifiedMs) return undefined;
  // The times prove no more: `touch` makes an original look copied back, and two servers' clocks can differ.
  const digests = isSameSize ? yield* all([here, there].map(({ path = "" }) => ports.imageDigest(path))) : [];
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
