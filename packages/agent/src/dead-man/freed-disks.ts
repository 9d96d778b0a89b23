import type { CallOutcome, FeedGuest, GuestId, Note } from "@berth/claims";

/** `FenceDriver.reacquireDisks`. */
type TakeDisks = (guest: GuestId, staysPaused: boolean) => Promise<CallOutcome>;

/** Guests that let go of their disks while there was no lease, until they have them again. */
export class FreedDisks {
  readonly #guests: Set<GuestId>;
  readonly #asked = new Set<GuestId>();
  readonly #take: TakeDisks;

  constructor(components: { readonly take: TakeDisks }, init: { readonly guests: readonly GuestId[] }) {
    this.#take = components.take;
    this.#guests = new Set(init.guests);
  }

  get guests(): readonly GuestId[] {
    return [...this.#guests];
  }

  hear({ code, guest }: Note): void {
    if (guest === undefined) return;
    if (code === "DISK_LET_GO") this.#guests.add(guest);
    else if (code === "KILLED") this.#guests.delete(guest);
  }

  /** To be called while a lease holds. One that is no longer listed is off, or was left to libvirt long after its resume. */
  leased(listed: readonly FeedGuest[]): void {
    for (const guest of this.#guests) {
      const found = listed.find((one) => one.guest === guest);
      if (found === undefined) this.#guests.delete(guest);
      else if (!this.#asked.has(guest)) void this.#ask(found);
    }
  }

  async #ask({ guest, staysPaused }: FeedGuest): Promise<void> {
    this.#asked.add(guest);
    if ((await this.#take(guest, staysPaused === true)) === "done") this.#guests.delete(guest);
    this.#asked.delete(guest);
  }
}
