import type { GuestId, HostId } from "../base/types.ts";
import type { GuestAdvert } from "../formats/messages.ts";
import { decodeRunId } from "../formats/run-id.ts";
import { hashText } from "../placement/rendezvous.ts";

/** The running and paused domains that one host advertises without owning them. No lease stops such a domain. */
export class UnclaimedDomains {
  readonly #names = new Set<GuestId>();
  readonly #unmanaged = new Map<GuestId, number>();
  #hash = 0;

  /** The advertised epochs of those without a promise, and of the owned guests that the host is leaving to libvirt. */
  get unmanaged(): ReadonlyMap<GuestId, number> {
    return this.#unmanaged;
  }

  get names(): ReadonlySet<GuestId> {
    return this.#names;
  }

  /** A host advertises this digest, so that a peer can tell whether it has received all the adverts. */
  get digest(): string {
    return `${this.#names.size}.${this.#hash >>> 0}`;
  }

  /** Adds the advert's domain when the advert is stored, and removes it when the advert is replaced or withdrawn. */
  toggle(origin: HostId, { guest, state, owner, promised, epoch, runId }: GuestAdvert): void {
    if (state === "off") return;
    const isUnmanaged = owner === origin ? decodeRunId(guest, runId).isLeaving : !promised;
    if (isUnmanaged && !this.#unmanaged.delete(guest)) this.#unmanaged.set(guest, epoch);
    if (owner === origin) return;
    if (!this.#names.delete(guest)) this.#names.add(guest);
    this.#hash ^= hashText(guest);
  }
}
