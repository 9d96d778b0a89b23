import type { DiskRecord } from "../support/fleet/disk-record.ts";

/** Writes on an earlier image that the current one lacks show that a boot did not continue from the last write. */
export function lostWrites(earlier: DiskRecord, current: DiskRecord): string[] {
  return earlier.boots.flatMap(({ host, first, last }) => {
    const kept = current.boots.find((boot) => boot.host === host && boot.first === first)?.last ?? first - 1;
    return kept >= last ? [] : [`writes ${kept + 1} to ${last} by ${host} are not on the disk that it uses now`];
  });
}
