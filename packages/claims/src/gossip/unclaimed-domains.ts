import type { GuestId, HostId } from "../base/types.ts";
import type { GuestAdvert } from "../formats/messages.ts";
import { hashText } from "../placement/rendezvous.ts";

/** The running and paused domains that one host advertises without owning them. No lease stops such a domain. */
export class UnclaimedDomains {
  readonly #names = new Set<GuestId>();
  #hash = 0;

  get names(): ReadonlySet<GuestId> {
    return this.#names;
  }

  /** A host advertises this digest, so that a peer can tell whether it has received all the adverts. */
  get digest(): string {
    return `${this.#names.size}.${this.#hash >>> 0}`;
  }

  /** Adds the advert's domain when the advert is stored, and removes it when the advert is replaced or withdrawn. */
  toggle(origin: HostId, { guest, state, owner }: GuestAdvert): void {
    if (state === "off" || owner === origin) return;
    if (!this.#names.delete(guest)) this.#names.add(guest);
    this.#hash ^= hashText(guest);
  }
}
