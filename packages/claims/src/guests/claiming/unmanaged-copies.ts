/**
 * Remembers which hosts run a domain without a promise, or have announced that they will. Its register may be free or
 * name an owner whose lease has ended, but no dead-man stops such a copy.
 */
import type { GuestId, HostId } from "../../base/types.ts";
import type { StoredUnmanagedCopy } from "../../formats/records.ts";

export class UnmanagedCopies {
  /** The newest epoch that the host has advertised with each copy. */
  readonly #epochs = new Map<HostId, Map<GuestId, number>>();

  constructor(stored: readonly StoredUnmanagedCopy[]) {
    for (const [host, guest, epoch] of stored) this.add(host, [[guest, epoch]]);
  }

  get stored(): readonly StoredUnmanagedCopy[] {
    return [...this.#epochs].flatMap(([host, epochs]) => [...epochs].map((copy) => [host, ...copy] as const));
  }

  epochOf(host: HostId, guest: GuestId): number | undefined {
    return this.#epochs.get(host)?.get(guest);
  }

  /** Like the other changes, returns whether it had an effect. */
  add(host: HostId, copies: Iterable<readonly [GuestId, number]>): boolean {
    const epochs = this.#epochs.get(host) ?? new Map<GuestId, number>();
    const newer = [...copies].filter(([guest, epoch]) => epoch > (epochs.get(guest) ?? -1));
    for (const [guest, epoch] of newer) this.#epochs.set(host, epochs.set(guest, epoch));
    return newer.length > 0;
  }

  retain(host: HostId, remains: (guest: GuestId) => boolean): boolean {
    const epochs = this.#epochs.get(host);
    const ended = [...(epochs?.keys() ?? [])].filter((guest) => !remains(guest));
    for (const guest of ended) epochs?.delete(guest);
    if (epochs?.size === 0) this.#epochs.delete(host);
    return ended.length > 0;
  }

  dropBefore(guest: GuestId, epoch: number): boolean {
    let hasChanged = false;
    for (const epochs of this.#epochs.values())
      if ((epochs.get(guest) ?? epoch) < epoch) hasChanged = epochs.delete(guest);
    return hasChanged;
  }
}
