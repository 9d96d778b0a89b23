import type { GuestId, Host, HostId } from "@berth/claims";
import type { HostClock } from "@berth/runtime/clock/host-clock";

/** A read-only view of the ownership protocol, as of the moment of each call. */
export class Ownership {
  readonly #machine: Host;
  readonly #clock: HostClock;

  constructor(machine: Host, clock: HostClock) {
    this.#machine = machine;
    this.#clock = clock;
  }

  guest(guest: GuestId) {
    return this.#machine.guest(guest);
  }

  owns(guest: GuestId): boolean {
    return this.guest(guest)?.owned === true;
  }

  /** Configuration, lease and holds: `view` without the guests, and cheap. */
  standing() {
    return this.#machine.standing(this.#clock.now());
  }

  view() {
    return this.#machine.view(this.#clock.now());
  }

  /** Without withdrawn entries, of which there can be thousands. */
  gossip() {
    return this.#machine.gossipEntries(this.#clock.now()).filter(({ entry }) => entry.body !== null);
  }

  /** Hosts and guests as placement sees them. */
  placement() {
    return this.#machine.placementSnapshot(this.#clock.now());
  }

  /** Why this host would not accept a live migration of the guest. */
  refusesArrival(guest: GuestId, from: HostId): string | undefined {
    return this.#machine.refusesArrival(guest, from, this.#clock.now());
  }
}
