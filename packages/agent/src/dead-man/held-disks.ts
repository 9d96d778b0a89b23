import type { GuestId, Note } from "@berth/claims";

/** Guests that wait because their paused copy keeps its disks (`on_isolated: hold`), for the status. */
export class HeldDisks {
  readonly #guests = new Set<GuestId>();

  hear({ code, guest }: Note): void {
    if (code === "DEADLINE_AHEAD") this.#guests.clear();
    if (guest === undefined) return;
    if (code === "DISK_HELD") this.#guests.add(guest);
    else if (code === "DISK_LET_GO" || code === "KILLED") this.#guests.delete(guest);
  }

  get sentences(): readonly string[] {
    return [...this.#guests].map(
      (guest) => `${guest} is paused and holds its disks: it waits until this host has a lease`,
    );
  }
}
