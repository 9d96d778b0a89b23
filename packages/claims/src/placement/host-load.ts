import type { HostId } from "../base/types.ts";
import { hashText } from "./rendezvous.ts";
import type { PlacementGuest, PlacementHost, PlacementSnapshot } from "./snapshot.ts";

export class HostLoad {
  readonly of: PlacementHost;
  readonly guests = new Set<PlacementGuest>();
  readonly hash: number;
  /** The number of guests that the host should have according to its weight. */
  readonly share: number;
  promisedKib = 0;
  #freeKib: number;
  /** The capacity scaled by weight, so that a host with twice the weight is filled twice as fast. */
  readonly #weighedKib: number;
  readonly #groups = new Map<string, number>();

  constructor(of: PlacementHost, fleet: { readonly guestsPerWeight: number; readonly weightMost: number }) {
    this.of = of;
    this.hash = hashText(of.host);
    this.share = fleet.guestsPerWeight * of.weight;
    this.#freeKib = of.freeKib;
    this.#weighedKib = of.weight > 0 ? (of.capacityKib * of.weight) / fleet.weightMost : 0;
  }

  get leftKib(): number {
    return Math.min(this.#freeKib, this.of.capacityKib - this.promisedKib);
  }

  /** Returns the fraction of the host's memory that is promised, with `moreKib` added. */
  fullness(moreKib = 0): number {
    return this.#weighedKib > 0 ? (this.promisedKib + moreKib) / this.#weighedKib : Number.POSITIVE_INFINITY;
  }

  members(kind: "apart" | "with", groups: readonly string[]): number {
    return groups.reduce((sum, group) => sum + (this.#groups.get(`${kind}=${group}`) ?? 0), 0);
  }

  /** @param isCounted the host's advertised free memory already accounts for the guest */
  add(guest: PlacementGuest, isCounted = false): void {
    this.guests.add(guest);
    this.#count(guest, 1);
    if (isCounted) this.#freeKib += guest.memoryKib;
  }

  remove(guest: PlacementGuest): void {
    if (this.guests.delete(guest)) this.#count(guest, -1);
  }

  #count({ memoryKib, wishes }: PlacementGuest, by: 1 | -1): void {
    this.promisedKib += by * memoryKib;
    this.#freeKib -= by * memoryKib;
    for (const kind of ["apart", "with"] as const)
      for (const group of wishes[kind] ?? []) this.#groups.set(`${kind}=${group}`, this.members(kind, [group]) + by);
  }
}

export function hostLoadsOf({ hosts, guests }: PlacementSnapshot): ReadonlyMap<HostId, HostLoad> {
  const weights = hosts.filter(({ closed }) => closed === undefined).map(({ weight }) => weight);
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  const fleet = { guestsPerWeight: total > 0 ? guests.length / total : 0, weightMost: Math.max(0, ...weights) || 1 };
  const inOrder = hosts.toSorted((a, b) => (a.host < b.host ? -1 : 1));
  const hostLoads = new Map(inOrder.map((host) => [host.host, new HostLoad(host, fleet)]));
  for (const guest of guests) hostLoads.get(guest.host ?? "")?.add(guest, guest.isExpected !== true);
  return hostLoads;
}
