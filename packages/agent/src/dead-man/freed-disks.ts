import type { CallOutcome, FeedGuest, FrozenGuest, GuestId, LogEvent } from "@berth/claims";

type TakeDisks = (guest: GuestId, staysPaused: boolean) => Promise<CallOutcome>;

/** Tracks guests that released their disks while the host had no lease, until they have reacquired the disks. */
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

  hear({ code, guest }: LogEvent): void {
    if (guest === undefined) return;
    if (code === "DISK_LET_GO") this.#guests.add(guest);
    else if (code === "KILLED") this.#guests.delete(guest);
  }

  /** Adds guests that were frozen while releasing their disks, since the release completes when they are thawed. */
  noteFrozen(frozen: readonly FrozenGuest[]): void {
    for (const { guest, drained } of frozen) if (drained) this.#guests.add(guest);
  }

  /**
   * Reacquires the guests' disks. Call only while the lease is valid. A guest that is no longer listed is forgotten: it
   * is off, or was handed back to libvirt long after it resumed.
   */
  leased(listed: readonly FeedGuest[], frozen: readonly FrozenGuest[]): void {
    for (const guest of this.#guests) {
      if (frozen.some((one) => one.guest === guest)) continue;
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
