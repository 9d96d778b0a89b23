import type { DiskRelease, TakenDisk } from "../base/disk-request.ts";
import type { GuestId } from "../base/types.ts";
import { diskIdentityOf, type ResourceId } from "./resource-claims.ts";

/** The disks that keep guests from being claimed, and the records in which their holders have released them since. */
export class TakenDisks {
  readonly #byGuest = new Map<GuestId, Map<string, { readonly heldBy: GuestId; releasedIn?: DiskRelease }>>();

  of(guest: GuestId): readonly TakenDisk[] | undefined {
    const disks = this.#byGuest.get(guest);
    return disks && [...disks].map(([identity, { heldBy }]) => ({ identity, heldBy }));
  }

  add(guest: GuestId, resource: ResourceId, heldBy: GuestId | undefined): void {
    const identity = diskIdentityOf(resource);
    if (identity === undefined || heldBy === undefined) return;
    this.#byGuest.set(guest, new Map(this.#byGuest.get(guest)).set(identity, { heldBy }));
  }

  onReleased(guest: GuestId, identity: string, record: DiskRelease): void {
    const disk = this.#byGuest.get(guest)?.get(identity);
    if (disk !== undefined) disk.releasedIn = record;
  }

  releaseOf(guest: GuestId, resource: ResourceId): DiskRelease | undefined {
    return this.#byGuest.get(guest)?.get(diskIdentityOf(resource) ?? "")?.releasedIn;
  }

  forget(guest: GuestId): void {
    this.#byGuest.delete(guest);
  }
}
