/**
 * A host keeps a guest whose class no longer holds while no other host can take it, which is better than stopping it. A
 * guest that another host can take is about to move and is not reported.
 */
import type { GuestId } from "@berth/claims";
import type { GuestPromise } from "@berth/model";
import { placementKey } from "../../policy/placement-key.ts";
import { promisedMemoryKib } from "../../policy/promised-definition.ts";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { StatusItem } from "../items/status-items.ts";
import { knownGuests } from "./fleet-guests.ts";
import { freeMemory } from "./free-memory.ts";
import { type Reachability, reachabilityByHost } from "./reachability.ts";

export function misplacedGuests(snapshot: AgentSnapshot): NonNullable<StatusItem["guests"]["misplaced"]> {
  const hosts = reachabilityByHost(snapshot);
  return [...knownGuests(snapshot).values()].flatMap(({ guest, promise, adverts: said }) => {
    if (promise?.kind !== "guest") return [];
    const here = said.find(({ origin, advert: { owner, promised, classMatch, state } }) => {
      return (
        owner === origin && promised && !classMatch && state === "running" && hosts.get(origin)?.isReachable === true
      );
    });
    if (here === undefined) return [];
    const others = [...hosts.values()].filter(({ host }) => host !== here.origin);
    if (others.some((other) => couldTake(other, promise))) return [];
    return [{ name: guest satisfies GuestId, host: here.origin, class: promise.hostClass }];
  });
}

function couldTake(reachability: Reachability, promise: GuestPromise): boolean {
  const { isReachable: hosts, advert } = reachability;
  if (!hosts || advert === undefined || !advert.hypervisor || advert.draining || !advert.leased) return false;
  if (!advert.matches.includes(placementKey(promise.hostClass))) return false;
  const free = freeMemory(reachability);
  return free.kind !== "known" || (promisedMemoryKib(promise) ?? 0) <= free.kib;
}
