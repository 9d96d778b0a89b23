import type { FoundDisk } from "../disks.ts";
import type { ExtensionChange } from "../record-extension.ts";
import type { StateRecord } from "../state-record.ts";

/**
 * Notes when a removed guest's files were last written. `qemu-img create` and `cp` keep a file's inode, so one that is
 * written after the removal may be a successor's, and the earlier backups no longer count for it.
 * @param found what this host has at the paths of the record's disks
 */
export function keptFiles({ disks, extension }: StateRecord, found: readonly FoundDisk[]): ExtensionChange {
  const times = disks.flatMap(({ source }, index) => {
    const stamp = found[index]?.stamp;
    return stamp === undefined ? [] : [[source.place, stamp.modifiedMs] as const];
  });
  const keptMs = { ...Object.fromEntries(times), ...extension?.keptMs };
  return { keptMs, ...(times.some(([place, ms]) => keptMs[place] !== ms) && { wasRewritten: true }) };
}
