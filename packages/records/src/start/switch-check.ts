/** Keeps a guest from starting on an image that its last owner may have left, or without its last firmware state. */
import { compareStateVersions, type DiskSwitch, type SwitchBarrier, versionHost } from "@berth/claims";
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

/** Returns the switches that were seen to finish after the record's disks were described. */
export function finishedSwitches(record: StateRecord, barriers: Iterable<SwitchBarrier | undefined>): DiskSwitch[] {
  const marked = [...barriers].flatMap((barrier) => (barrier && isInForce(barrier, record) ? barrier.switches : []));
  return [...(record.extension?.switching ?? []), ...marked].filter(({ isDone }) => isDone);
}

/** Whether the guest was seen on a backing image of a recorded disk, which only a finished block commit explains. */
export function showsMerge(finished: readonly DiskSwitch[], { disks }: StateRecord): boolean {
  return finished.some(({ to = "" }) => disks.some(({ backing }) => backing.includes(to)));
}
