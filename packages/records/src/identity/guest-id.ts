/** Gives each record the id of its guest. An id begins with the guest's UUID, and is never used for another guest. */
import { isSameDisk } from "../disks.ts";
import type { ExtensionChange } from "../record-extension.ts";
import { idOf, type StateRecord } from "../state-record.ts";
import { type MeaningPorts, meaningOf, meantRecord } from "./promise-meaning.ts";

type Described = Pick<StateRecord, "guest" | "uuid" | "disks" | "extension">;

/** Whether a domain with this UUID is the guest of the name's record. A running guest stays so whatever policy says. */
export function continuesRecord(ports: MeaningPorts, last: StateRecord, uuid: string): boolean {
  if (last.uuid !== uuid || last.extension?.off === "deleted") return false;
  return last.extension?.off === undefined || meantRecord(ports, last.guest) !== undefined;
}

/** Decides whether the record that follows `last` is that of the same guest, or of another one. */
export function identify(
  ports: MeaningPorts & { randomId(): string },
  next: Described,
  last: StateRecord | undefined,
): ExtensionChange {
  const [before, off] = [last?.extension, next.extension?.off];
  const fresh = { wasRemoved: undefined, wasRewritten: undefined };
  if (off === "deleted") return { ...fresh, id: undefined, deletedId: last && idOf(last) };
  const tag = ports.promisedId(next.guest);
  const wasRemoved = before?.off === "removed" || before?.wasRemoved === true;
  if (last !== undefined && (off === "removed" ? last.uuid === next.uuid : continuesRecord(ports, last, next.uuid))) {
    const isDoubtful = wasRemoved && off !== "removed" && tag === undefined;
    if (!isDoubtful || (!before?.wasRewritten && continuesOn(next, last)))
      return { id: before?.id, ...(off === undefined ? fresh : { wasRemoved: wasRemoved || undefined }) };
  }
  return { ...fresh, deletedId: undefined, id: otherId(ports, next, last) };
}

/** A tag alone is no id, because an old policy can promise it again after its guest was deleted with its disks. */
export function newId(tagOrUuid: string, random: string): string {
  return `${tagOrUuid}.${random.slice(0, 8)}`;
}

function otherId(ports: MeaningPorts & { randomId(): string }, next: Described, last: StateRecord | undefined): string {
  const meaning = meaningOf(ports, next.guest);
  // An operator has let a displaced guest start without its record.
  const known = meaning.is === "known" && meaning.guest.uuid === next.uuid ? meaning.guest.id : undefined;
  if (known !== undefined && known !== (last && idOf(last))) return known;
  const tag = ports.promisedUuid(next.guest) === next.uuid ? ports.promisedId(next.guest) : undefined;
  return newId(tag ?? next.uuid, ports.randomId());
}

/** A promise that names no disk means the removed guest, but an operator may have defined another with its UUID. */
function continuesOn({ disks: [first] }: Described, { disks }: StateRecord): boolean {
  if (first === undefined || disks.length === 0) return true;
  return disks.some((kept) => {
    const isComparable = kept.ids.length > 0 && first.ids.length > 0;
    return isComparable ? isSameDisk(kept, first) : kept.source.place === first.source.place;
  });
}
