/**
 * One identity in the fleet: a claim also holds the guest's UUID and the disks that only it may write on, each a register of its own.
 *
 * Such a register says which run of which guest holds it, and nothing more: it is held as long as that guest's register names that run. So it is taken in the
 * ballot of the claim, and free with its release, without a further word. Who finds another guest there looks at that guest's register under its own ballot, which
 * also stops a claim of it that is still under way.
 */
import type { ClaimValue, GuestId, PromisedGuest } from "../types.ts";

/** A register that no guest can have: libvirt takes no slash in a name. */
export type ResourceId = string;

/** More disks than that are left to the storage's own locks: a guest and its marks share one message. */
const marksMax = 31;

/** The registers that a claim takes beside the guest's own. */
export function marksOf({ uuid, disks = [] }: Pick<PromisedGuest, "uuid" | "disks">): readonly ResourceId[] {
  const marks = [...(uuid === "" ? [] : [`uuid/${uuid}`]), ...disks.map((disk) => `disk/${disk}`)];
  return [...new Set(marks)].slice(0, marksMax);
}

/** Who holds a mark. */
export interface ResourceHolder {
  readonly guest: GuestId;
  readonly runId: string;
}

/** What stands in the mark's register in place of a run. */
export function heldBy({ guest, runId }: ResourceHolder): string {
  return `${runId}\n${guest}`;
}

/** Reads {@link heldBy}; undefined where the mark was never taken. */
export function markHolder(value: ClaimValue | undefined): ResourceHolder | undefined {
  const cut = value?.runId.indexOf("\n") ?? -1;
  return value === undefined || cut < 0
    ? undefined
    : { runId: value.runId.slice(0, cut), guest: value.runId.slice(cut + 1) };
}

/** What a mark is, for people. */
export function markText(mark: ResourceId): string {
  return mark.startsWith("uuid/") ? `its UUID ${mark.slice("uuid/".length)}` : "one of its writable disks";
}
