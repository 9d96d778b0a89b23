import type { CallOutcome, FeedGuest, FrozenGuest, GuestId, LogEvent } from "@berth/claims";

type ReacquireDisks = (guest: GuestId, staysPaused: boolean) => Promise<CallOutcome>;

/** Tracks guests that released their disks while the host had no lease, until they have reacquired the disks. */
export class FreedDisks {
  readonly #guests: Set<GuestId>;
  readonly #pending = new Set<GuestId>();
  readonly #reacquireDisks: ReacquireDisks;

  constructor(deps: { readonly take: ReacquireDisks }, init: { readonly guests: readonly GuestId[] }) {
    this.#reacquireDisks = deps.take;
    this.#guests = new Set(init.guests);
  }

  get guests(): readonly GuestId[] {
    return [...this.#guests];
  }

  onEvent({ code, guest }: LogEvent): void {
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
  reacquireAll(listed: readonly FeedGuest[], frozen: readonly FrozenGuest[]): void {
    for (const guest of this.#guests) {
      if (frozen.some((entry) => entry.guest === guest)) continue;
      const found = listed.find((entry) => entry.guest === guest);
      if (found === undefined) this.#guests.delete(guest);
      else if (!this.#pending.has(guest)) void this.#reacquire(found);
    }
  }

  async #reacquire({ guest, staysPaused }: FeedGuest): Promise<void> {
    this.#pending.add(guest);
    if ((await this.#reacquireDisks(guest, staysPaused === true)) === "done") this.#guests.delete(guest);
    this.#pending.delete(guest);
  }
}
