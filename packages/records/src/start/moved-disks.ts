/** After policy has moved a disk to a copy, every earlier policy names the original, which lacks the later writes. */
import { leftDisks, parseXml } from "@berth/domain-xml";
import { sourceAt } from "../disks.ts";
import type { DiskPorts } from "../ports.ts";
import { type RecordExtension, rememberedMax } from "../record-extension.ts";
import type { RecordedDisk, StateRecord } from "../state-record.ts";
import type { Task } from "../task.ts";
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
  ports: Pick<DiskPorts, "inspectDisks">,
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
    if (newer === undefined && away === undefined) continue;
    const why =
      newer === undefined
        ? `its disk ${place} may be outdated: policy has moved it to ${away}, whose storage is missing; bring that storage back`
        : `its disk ${place} is outdated: policy has moved it to ${newer}, which was written later; name that one in the policy, or copy it back`;
    return { why, source: place, isUnknown: false };
  }
  return undefined;
}
