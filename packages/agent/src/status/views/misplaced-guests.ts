/**
 * A host keeps a guest whose class no longer holds while no other host can take it, which is better than stopping it. A
 * guest that another host can take is about to move and is not reported.
 */

import type { GuestId } from "@berth/claims";
import { obstacleTo } from "@berth/claims";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { StatusItem } from "../items/status-items.ts";
import { knownGuests } from "./fleet-guests.ts";
import { conditionsOn } from "./host-obstacles.ts";
import { reachabilityByHost } from "./reachability.ts";

export function misplacedGuests(snapshot: AgentSnapshot): NonNullable<StatusItem["guests"]["misplaced"]> {
  const hosts = reachabilityByHost(snapshot);
  return [...knownGuests(snapshot).values()].flatMap((known) => {
    const { guest, promise, adverts } = known;
    if (promise?.kind !== "guest") return [];
    const here = adverts.find(({ origin, advert: { owner, promised, classMatch, state } }) => {
      return (
        owner === origin && promised && !classMatch && state === "running" && hosts.get(origin)?.isReachable === true
      );
    });
    if (here === undefined) return [];
    const others = [...hosts.values()].filter(({ host }) => host !== here.origin);
    // A guest that is being shut down needs no other host, so that alone is no reason to report it.
    const conditions = others.map((on) => ({
      ...conditionsOn({ snapshot, guest, known, on }),
      down: false,
      stopped: false,
    }));
    if (conditions.some((each) => obstacleTo("migrate", each) === undefined)) return [];
    return [{ name: guest satisfies GuestId, host: here.origin, class: promise.hostClass }];
  });
}
