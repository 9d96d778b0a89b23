import {
  disksByTarget,
  hasLeftItsDisk,
  mapDisks,
  parseXml,
  type WrittenDisk,
  withImageOf,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import { disksOf } from "../written-disks.ts";

/** The disks that policy will give another source before the start. */
export interface DiskMoves {
  /** The new sources, by the old path or name. */
  readonly sources: ReadonlyMap<string, WrittenDisk["source"]>;
  /** The definition with the new sources. */
  readonly xml: string;
}

/**
 * Undefined if no disk moves. Like the planner, this follows only a change in policy, never a difference between policy
 * and definition, which a snapshot also makes.
 *
 * @param before the policy text that is in force in `xml`
 * @param stated the current policy text
 */
export function diskMoves(xml: string, before: string | undefined, stated: string | undefined): DiskMoves | undefined {
  if (before === undefined || stated === undefined || before === stated) return undefined;
  const [earlier, wanted] = [disksOf(before), disksOf(stated)];
  const changed = disksOf(xml).flatMap(({ target, source: { place }, backing }) => {
    const next = wanted.find((disk) => disk.target === target);
    const isAsStated = earlier.some((disk) => disk.target === target && disk.source.place === place);
    if (next === undefined || !isAsStated || next.backing.includes(place)) return [];
    const isNew = ![...backing, ...earlier.map(({ source }) => source.place)].includes(next.source.place);
    return isNew ? [{ target, place, source: next.source }] : [];
  });
  const [definition, policy] = [parseXml(xml), parseXml(stated)];
  if (!definition.ok || !policy.ok) return undefined;
  const disks = disksByTarget(definition.root);
  const moved = changed.filter(
    ({ target }) => !hasLeftItsDisk(definition.root, disks.get(target) as XmlElement, target),
  );
  if (moved.length === 0) return undefined;
  const images = disksByTarget(policy.root);
  const root = mapDisks(definition.root, (disk, target) =>
    moved.some((each) => each.target === target) ? withImageOf(disk, images.get(target) ?? disk) : disk,
  );
  return { sources: new Map(moved.map(({ place, source }) => [place, source])), xml: writeXml(root) };
}
