/** Orders the calls that change the entries of an active network, so that libvirt accepts each of them. */
import {
  attributeOf,
  deletedFor,
  isExcludedBy,
  isModificationOf,
  type NetworkEntry,
  writeXml,
} from "@berth/domain-xml";

/** An addition has no `removed` entry, and a deletion no `added` one. */
export type NetworkUpdate =
  | { readonly added: NetworkEntry; readonly removed?: NetworkEntry }
  | { readonly added?: undefined; readonly removed: NetworkEntry };

export interface EntryChange {
  readonly present: readonly NetworkEntry[];
  readonly added: readonly NetworkEntry[];
  /** A part of `present`. */
  readonly removed: readonly NetworkEntry[];
}

/**
 * An entry is modified in place where libvirt can do that. Otherwise it is deleted just before the addition that it
 * excludes, or at the end, so that guests lack it as briefly as possible.
 *
 * @returns the calls, or why libvirt would refuse one of them
 */
export function orderUpdates(change: EntryChange): readonly NetworkUpdate[] | string {
  const present = new Set(change.present);
  // An entry with few attributes also selects those with more, so it is added before them and deleted after them.
  const size = ({ element }: NetworkEntry) => element.attributes.size;
  const unwanted = new Set(change.removed.toSorted((one, other) => size(other) - size(one)));
  const rivalsOf = (entry: NetworkEntry) => [...unwanted].filter((other) => areRivals(entry, other));
  const ranks = new Map(change.added.map((entry) => [entry, entry.section === "dns-srv" ? 0 : rivalsOf(entry).length]));
  const rank = (entry: NetworkEntry) => ranks.get(entry) ?? 0;
  const updates: NetworkUpdate[] = [];
  const apply = (update: NetworkUpdate) => {
    updates.push(update);
    if (update.removed !== undefined) for (const set of [present, unwanted]) set.delete(update.removed);
    if (update.added !== undefined) present.add(update.added);
  };
  const remove = (entries: readonly NetworkEntry[]): string | undefined => {
    for (const removed of entries) {
      if (attributeOf(removed.element, "connections") !== undefined) return `guests use ${entryText(removed)}`;
      if (deletedFor(removed, [...present]) !== removed)
        return `libvirt cannot tell ${entryText(removed)} from a similar entry`;
      apply({ removed });
    }
    return undefined;
  };
  for (const added of change.added.toSorted((one, other) => rank(one) - rank(other) || size(one) - size(other))) {
    const rivals = rivalsOf(added);
    const replaced = rivals.find((other) => isModificationOf(added, other));
    const refusal = remove(rivals.filter((other) => other !== replaced));
    if (refusal !== undefined) return refusal;
    const obstacle = [...present].find((other) => other !== replaced && isExcludedBy(added, other));
    if (obstacle !== undefined) return `libvirt does not add ${entryText(added)} beside ${entryText(obstacle)}`;
    apply({ added, ...(replaced && { removed: replaced }) });
  }
  return remove([...unwanted]) ?? updates;
}

export function areRivals(one: NetworkEntry, other: NetworkEntry): boolean {
  return isExcludedBy(one, other) || isExcludedBy(other, one);
}

export function entryText({ element }: NetworkEntry): string {
  return writeXml(element).replace(/>\s+</g, "><").trim();
}
