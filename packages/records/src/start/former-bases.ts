/** A guest may return to a disk that it has left, as by the undoing of a restore, until that disk's base changes. */
import { versionHost } from "@berth/claims";
import { sourceAt } from "../disks.ts";
import type { BasePorts, DiskPorts } from "../ports.ts";
import type { StateRecord } from "../state-record.ts";
import type { Task } from "../task.ts";
import { isUnmounted } from "./new-disks.ts";

export interface FormerOverlay {
  readonly path: string;
  /**
   * `older`: the base may have been written since. `away`: its storage is missing, so it may have been deleted.
   */
  readonly is: "intact" | "older" | "away";
}

/**
 * Finds a former disk of the record's guest that rests on `base`.
 * @param writtenMs the file time of the last write to the base that a run is known to have made. A later time may come
 * from `touch` or a copy, which leave the overlay intact.
 */
export function* formerOverlayOn(
  ports: Pick<BasePorts, "self"> & Pick<DiskPorts, "inspectDisks">,
  record: StateRecord,
  base: string,
  writtenMs = Number.POSITIVE_INFINITY,
): Task<FormerOverlay | undefined> {
  const overlays = formerDisksOn(record, base);
  const [below, ...found] = yield* ports.inspectDisks([base, ...overlays].map(sourceAt));
  if (below?.stamp === undefined || (!below.shared && record.host !== versionHost(ports.self))) return undefined;
  const modifiedMs = Math.min(below.stamp.modifiedMs, writtenMs);
  const states = overlays.flatMap((path, index): FormerOverlay[] => {
    const { stamp, status } = found[index] ?? {};
    if (stamp !== undefined) return [{ path, is: stamp.modifiedMs >= modifiedMs ? "intact" : "older" }];
    return status?.is === "unknown" || isUnmounted(record, path, found[index]) ? [{ path, is: "away" }] : [];
  });
  return states.find(({ is }) => is === "intact") ?? states.find(({ is }) => is === "away") ?? states[0];
}

export function formerDisksOn({ extension }: StateRecord, base: string): readonly string[] {
  const bases = Object.entries(extension?.formerBases ?? {});
  return bases.flatMap(([path, backing]) => (path.startsWith("/") && backing.includes(base) ? path : []));
}
