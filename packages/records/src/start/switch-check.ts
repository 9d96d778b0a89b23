/** Keeps a guest from starting on an image that its last owner may have left, or without its last firmware state. */
import { compareStateVersions, type SwitchBarrier, versionHost } from "@berth/claims";
import type { WrittenDisk } from "@berth/domain-xml";
import type { StateRecord } from "../state-record.ts";

export function isInForce(barrier: SwitchBarrier, record: StateRecord): boolean {
  return barrier.uuid === record.uuid && compareStateVersions(record, barrier.record) <= 0;
}

/** @param starting the disks of the definition that would start */
export function switchObstacle(
  self: string,
  record: StateRecord,
  barriers: readonly SwitchBarrier[],
  starting: readonly WrittenDisk[],
): string | undefined {
  const inForce = barriers.filter((barrier) => isInForce(barrier, record));
  const switches = [...(record.extension?.switching ?? []), ...inForce.flatMap((barrier) => barrier.switches)];
  const isStarting = (place: string | undefined) => starting.some(({ source }) => source.place === place);
  const left = switches.find(({ from }) => isStarting(from));
  const { host } = record;
  if (left !== undefined) {
    const { target, from, to = "a new overlay" } = left;
    return `its disk ${target} was being switched from ${from} to ${to} on ${host}, and only that host knows which has its last writes`;
  }
  if (host === versionHost(self)) return undefined;
  const attached = switches.find(({ from, to }) => from === undefined && !isStarting(to));
  if (attached !== undefined) return `its disk ${attached.to} was attached on ${host} after the last record`;
  if (!inForce.some(({ isFirmwareNewer }) => isFirmwareNewer)) return undefined;
  return `its UEFI variables or TPM state changed on ${host} after the last record; the data is on ${host}`;
}

/** Whether the guest was seen on a backing image of a recorded disk, which only a finished block commit explains. */
export function showsMerge(barrier: SwitchBarrier, record: StateRecord): boolean {
  const isBase = (place = "") => record.disks.some(({ backing }) => backing.includes(place));
  return isInForce(barrier, record) && barrier.switches.some(({ to, isDone }) => isDone && isBase(to));
}
