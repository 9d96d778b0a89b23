/** Checks that the images below a guest's disks have the content on which it last ran. */
import type { WrittenDisk } from "@berth/domain-xml";
import { type FoundDisk, isSameDisk } from "../disks.ts";
import type { DiskPorts } from "../ports.ts";
import type { RecordedBase } from "../record-extension.ts";
import { isUnchanged } from "../recorder/describe-images.ts";
import type { StateRecord } from "../state-record.ts";
import type { Task } from "../task.ts";

export interface BaseObstacle {
  readonly path: string;
  readonly why: string;
  readonly isUnknown: boolean;
}

/** @param found what this host has at the paths of the record's backing images, in their order */
export function* baseObstacles(
  ports: Pick<DiskPorts, "imageDigest">,
  { host, extension }: StateRecord,
  found: readonly FoundDisk[],
  isOwn: boolean,
): Task<readonly BaseObstacle[]> {
  const obstacles: BaseObstacle[] = [];
  for (const [index, base] of (extension?.bases ?? []).entries()) {
    const [{ path }, here] = [base, found[index] as FoundDisk];
    const object = (problem: string, isUnknown = false) =>
      obstacles.push({ path, why: `its backing image ${path} ${problem}`, isUnknown });
    const differs = `is not the image that it last ran on, on ${host}`;
    if (here.status.is === "unknown") object(`cannot be checked: ${here.status.why}`, true);
    else if (here.status.is === "missing") object("is missing");
    else if (isOriginal(base, here, isOwn) || (extension?.isCommitting && isSameDisk(base, here))) continue;
    else if (base.stamp === undefined || base.stamp.bytes !== here.stamp?.bytes || extension?.isCommitting)
      object(differs);
    else {
      const digest = yield* ports.imageDigest(path);
      if (base.digest === undefined || digest === undefined)
        object(`has not been compared with the one on ${host} yet`, true);
      else if (digest !== base.digest) object(differs);
    }
  }
  return obstacles;
}

/**
 * Adds the backing chain to each disk that replaces a recorded disk and that the record has not identified. The
 * recorded disk is then still checked if the new one is an overlay on it, or if that is unknown.
 */
export function* withUnrecordedChains(
  ports: Pick<DiskPorts, "inspectDisks" | "backingChain">,
  { disks }: StateRecord,
  starting: readonly WrittenDisk[],
): Task<readonly WrittenDisk[]> {
  const completed: WrittenDisk[] = [];
  for (const disk of starting) {
    const replaced = disks.filter(({ target, source }) => target === disk.target && source.place !== disk.source.place);
    const isKnown =
      disk.backing.length > 0 || disks.some(({ source, ids }) => source.place === disk.source.place && ids.length > 0);
    const [here] = isKnown || replaced.length === 0 ? [] : yield* ports.inspectDisks([disk.source]);
    let backing = here?.status.is === "unknown" ? undefined : disk.backing;
    if (here?.stamp !== undefined && here.path !== undefined) backing = yield* ports.backingChain(here.path);
    completed.push({ ...disk, backing: backing ?? replaced.map(({ source }) => source.place) });
  }
  return completed;
}

function isOriginal(base: RecordedBase, here: FoundDisk, isOwn: boolean): boolean {
  // The owner could not inspect the image either, so only its kind of storage is known.
  if (base.ids.length === 0) return base.shared ? here.shared : isOwn;
  return isUnchanged(base, here);
}
