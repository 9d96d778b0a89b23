/** A guest may return to a disk that it has left, as by the undoing of a restore, until that disk's base changes. */
import { versionHost } from "@berth/claims";
import { sourceAt } from "../disks.ts";
import type { BasePorts, DiskPorts } from "../ports.ts";
import type { StateRecord } from "../state-record.ts";
import type { Task } from "../task.ts";
import { isUnmounted } from "./new-disks.ts";

export interface FormerOverlay {
  readonly path: string;
  /** Its storage is away, so it may have been deleted. */
  readonly isUnknown: boolean;
}

/** Finds a former disk of the record's guest that still needs `base`. */
export function* formerOverlayOn(
  ports: Pick<BasePorts, "self"> & Pick<DiskPorts, "inspectDisks">,
  record: StateRecord,
  base: string,
): Task<FormerOverlay | undefined> {
  const overlays = formerDisksOn(record, base);
  const [below, ...found] = yield* ports.inspectDisks([base, ...overlays].map(sourceAt));
  if (below?.stamp === undefined || (!below.shared && record.host !== versionHost(ports.self))) return undefined;
  const { modifiedMs } = below.stamp;
  const intact = overlays.find((_, index) => (found[index]?.stamp?.modifiedMs ?? -1) >= modifiedMs);
  const away = overlays.find((path, at) => found[at]?.status.is === "unknown" || isUnmounted(record, path, found[at]));
  const path = intact ?? away;
  return path === undefined ? undefined : { path, isUnknown: intact === undefined };
}

export function formerDisksOn({ extension }: StateRecord, base: string): readonly string[] {
  const bases = Object.entries(extension?.formerBases ?? {});
  return bases.flatMap(([path, backing]) => (path.startsWith("/") && backing.includes(base) ? path : []));
}
