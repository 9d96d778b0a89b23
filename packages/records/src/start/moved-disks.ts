/** After policy has moved a disk to a copy, every earlier policy names the original, which lacks the later writes. */
import { leftDisks, parseXml } from "@berth/domain-xml";
import { type FileStamp, sourceAt } from "../disks.ts";
import type { DiskPorts } from "../ports.ts";
import { type RecordExtension, rememberedMax } from "../record-extension.ts";
import type { RecordedDisk, StateRecord } from "../state-record.ts";
import { all, type Task } from "../task.ts";
import { disksOf, isNewDisk } from "../written-disks.ts";
import type { CopyObstacle } from "./copy-check.ts";
import { isUnmounted } from "./new-disks.ts";

/** @param stated the policy text that is in force in the definition with these disks */
export function movedDisks(
  held: StateRecord | undefined,
  disks: readonly RecordedDisk[],
  stated: string | undefined,
  isNewRun: boolean,
): RecordExtension["movedDisks"] {
  const has = (place: string) => disks.some(({ source, backing }) => source.place === place || backing.includes(place));
  const moves = new Map(Object.entries(held?.extension?.movedDisks ?? {}));
  for (const { target, source, backing } of held?.disks ?? []) {
    const { place } = source;
    const next = disks.find((disk) => disk.target === target)?.source.place;
    if (next === undefined || [place, ...backing].some(has)) continue;
    // A copy on which the guest has never run has nothing that its original lacks.
    if (isNewDisk(held, place))
      for (const [from, to] of moves) if (to === place && !moves.has(place)) moves.delete(from);
    if (!isNewDisk(held, place) && disksOf(stated ?? "").some((disk) => disk.source.place === next))
      moves.set(place, next);
  }
  return Object.fromEntries([...moves].filter(([from]) => !isNewRun || !has(from)).slice(-rememberedMax));
}

/** Objects if the start would return to an original although the guest may have written to its copy since. */
export function* movedDiskObstacle(
  ports: Pick<DiskPorts, "inspectDisks" | "imageDigest">,
  record: StateRecord | undefined,
  xml: string,
): Task<CopyObstacle | undefined> {
  const moves = record?.extension?.movedDisks;
  const parse = moves && parseXml(xml);
  if (moves === undefined || !parse?.ok) return undefined;
  const disks = disksOf(xml);
  const isStarting = (place: string) => disks.some(({ source, backing }) => [source.place, ...backing].includes(place));
  for (const { target, source } of disks) {
    const { place } = source;
    // A restore, its undoing and a move to a pool choose the disk themselves.
    if (!isNewDisk(record, place) || leftDisks(parse.root).some((left) => left.target === target)) continue;
    const chain = new Set([place]);
    for (const each of chain) chain.add(moves[each] ?? each);
    const copies = [...chain].filter((each) => each !== place && !record?.extension?.unopened?.includes(each));
    if (copies.length === 0 || copies.some(isStarting)) continue;
    const [original, ...found] = yield* ports.inspectDisks([place, ...copies].map(sourceAt));
    const originalMs = original?.stamp?.modifiedMs ?? Number.POSITIVE_INFINITY;
    const newer = copies.findLast((_, index) => (found[index]?.stamp?.modifiedMs ?? -1) > originalMs);
    const away = copies.findLast(
      (path, at) => found[at]?.status.is === "unknown" || isUnmounted(record, path, found[at]),
    );
    const object = (problem: string) => ({ why: `its disk ${place} ${problem}`, source: place, isUnknown: false });
    const remedy = "name that one in the policy, or copy it back";
    if (newer !== undefined)
      return object(`is outdated: policy has moved it to ${newer}, which was written later; ${remedy}`);
    if (away !== undefined)
      return object(
        `may be outdated: policy has moved it to ${away}, whose storage is missing; bring that storage back`,
      );
    const last = copies.at(-1) as string;
    const isSame = yield* isCopiedBack(ports, place, original?.stamp, last, found.at(-1)?.stamp);
    if (isSame === undefined)
      return object(`may be outdated: policy has moved it to ${last}, and the two are still being compared`);
    if (!isSame) return object(`may be outdated: it differs from ${last}, to which policy has moved it; ${remedy}`);
  }
  return undefined;
}

/**
 * A later time proves no copy, because `touch` or a repair of the original gives it one too. Undefined until both files
 * have been hashed.
 */
function* isCopiedBack(
  ports: Pick<DiskPorts, "imageDigest">,
  original: string,
  originalStamp: FileStamp | undefined,
  copy: string,
  copyStamp: FileStamp | undefined,
): Task<boolean | undefined> {
  if (originalStamp === undefined || copyStamp === undefined) return true;
  if (originalStamp.bytes !== copyStamp.bytes) return false;
  if (originalStamp.modifiedMs === copyStamp.modifiedMs) return true;
  const [one, other] = yield* all([ports.imageDigest(original), ports.imageDigest(copy)]);
  return one === undefined || other === undefined ? undefined : one === other;
}
