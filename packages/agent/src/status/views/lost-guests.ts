/** Finds what keeps the guests of unreachable hosts from failing over, beyond what the guests' items show. */
import { type GuestId, plan } from "@berth/claims";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { StatusItem } from "../items/status-items.ts";
import { knownGuests } from "./fleet-guests.ts";
import { reachabilityByHost } from "./reachability.ts";

type Obstacles = Pick<StatusItem["guests"]["not_running"][number], "lacks_memory" | "needs_confirmation">;

export function failoverObstacles(
  snapshot: AgentSnapshot,
  guests: readonly GuestId[],
): ReadonlyMap<GuestId, Obstacles> {
  const [known, reachability] = [knownGuests(snapshot), reachabilityByHost(snapshot)];
  const owners = new Map(
    guests.flatMap((guest) => {
      const { claim, view } = known.get(guest) ?? {};
      const owner = claim?.claim.owner;
      return owner && !reachability.get(owner)?.isReachable && view?.pinnedTo === undefined ? [[guest, owner]] : [];
    }),
  );
  if (owners.size === 0) return new Map();
  const placement = snapshot.books?.() ?? { hosts: [], guests: [] };
  const lost = new Set(owners.values());
  const places = plan(
    { ...placement, hosts: placement.hosts.filter(({ host }) => !lost.has(host)) },
    placement.guests.filter(({ guest }) => owners.has(guest)),
  );
  return new Map(
    [...owners].map(([guest, owner]) => {
      const mayRun = known.get(guest)?.view?.mayRunOn;
      const needsConfirmation =
        (mayRun?.reason === "unguarded" && !snapshot.canPowerOff?.(owner)) ||
        (mayRun && mayRun.reason !== "unconfined" && snapshot.needsConfirmation?.(guest, owner));
      const obstacles: Obstacles = {
        ...(places.get(guest)?.lacksMemory && { lacks_memory: true }),
        ...(needsConfirmation && { needs_confirmation: true }),
      };
      return [guest, obstacles];
    }),
  );
}
