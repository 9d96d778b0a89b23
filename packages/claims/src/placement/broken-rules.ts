import type { GuestId, HostId } from "../base/types.ts";
import { type HostLoad, hostLoadsOf } from "./host-load.ts";
import { conditions, suitability } from "./placement-rules.ts";
import type { PlacementGuest, PlacementSnapshot } from "./snapshot.ts";

export interface BrokenRule {
  readonly guest: GuestId;
  readonly host: HostId;
  /** The rule as policy states it, such as `apart=dns`. */
  readonly rule: string;
}

/** Lists the rules that the present placement breaks, whether or not a move could repair them. */
export function brokenRules(snapshot: PlacementSnapshot): BrokenRule[] {
  const hostLoads = [...hostLoadsOf(snapshot).values()];
  // Of a scattered group, only the guests outside its largest part are misplaced.
  const mainHost = (group: string) =>
    hostLoads.reduce((main, other) => (other.members("with", [group]) > main.members("with", [group]) ? other : main));
  return hostLoads.flatMap((hostLoad) =>
    [...hostLoad.guests].flatMap((guest) => {
      const left = guest.wishes.with?.filter((group) => mainHost(group) !== hostLoad) ?? [];
      const rules = [...rulesBrokenBy(guest, hostLoad), ...left.map((group) => `with=${group}`)];
      return rules.map((rule) => ({ guest: guest.guest, host: hostLoad.of.host, rule }));
    }),
  );
}

export function rulesBrokenBy({ wishes: { apart = [], prefer = [] } }: PlacementGuest, hostLoad: HostLoad): string[] {
  const shared = apart.filter((group) => hostLoad.members("apart", [group]) > 1);
  const isUnpreferred = prefer.some((key) => !hostLoad.of.prefers.has(key));
  return [...shared.map((group) => `apart=${group}`), ...(isUnpreferred ? [`prefer=${prefer.join(",")}`] : [])];
}

/** Returns the emptiest of the hosts that meet the guest's rules best, if they meet them better than its own. */
export function betterHost(
  guest: PlacementGuest,
  from: HostLoad,
  hostLoads: readonly HostLoad[],
): HostLoad | undefined {
  from.remove(guest);
  let best = hostLoads.filter((to) => to === from || conditions.every(({ holds }) => holds(to, guest)));
  for (const costOf of suitability.flatMap(({ cost }) => cost(guest) ?? [])) {
    const lowest = Math.min(...best.map(costOf));
    best = best.filter((to) => costOf(to) === lowest);
  }
  from.add(guest);
  return best.includes(from) ? undefined : best.sort((a, b) => a.fullness() - b.fullness())[0];
}
