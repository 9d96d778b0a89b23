/** Plans the faults of a chaos episode from the seed and the episode number, so that an episode can be reproduced. */
import { grantMs } from "@berth/claims";
import type { Fleet } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import type { Fault } from "./fault.ts";
import { hostFaults } from "./host-faults.ts";
import { networkFaults } from "./network-faults.ts";
import { operatorFaults } from "./operator-faults.ts";
import { resourceFaults } from "./resource-faults.ts";
import { SeededChoice } from "./seeded-choice.ts";

export interface PlannedFault {
  readonly fault: Fault;
  readonly host: FleetHost;
  readonly afterMs: number;
  readonly lastsMs: number;
}

export interface EpisodeInit {
  readonly seed: number;
  readonly number: number;
  /** Time allowed from the end of the last fault until every guest runs on exactly one host. */
  readonly boundMs: number;
  /** Whether the machine's wall clock may be set. */
  readonly clock: boolean;
  readonly moves: boolean;
}

/**
 * Chooses the faults with their hosts and times. The seed and the episode number determine everything, except that
 * hosts are chosen by their rank in the current number of guests. Half of the time the busiest host is taken, because a
 * fault on an idle host tests little.
 */
export function planEpisode(
  fleet: Fleet,
  { seed, number, clock }: EpisodeInit,
  busiestFirst: readonly FleetHost[],
): { plan: PlannedFault[]; choice: SeededChoice } {
  const choice = new SeededChoice(seed, number);
  const weighted = allFaults(fleet, clock).flatMap((fault) => Array<Fault>(fault.weight).fill(fault));
  const plan: PlannedFault[] = [];
  const wanted = choice.of([1, 1, 2, 2, 3]);
  for (let attempt = 0; plan.length < wanted && attempt < 20; attempt += 1) {
    const fault = choice.of(weighted);
    const host = choice.next() < 0.5 ? choice.of(busiestFirst.slice(0, 1)) : choice.of(busiestFirst);
    const [minimum, maximum] = fault.lasts;
    const planned = { fault, host, afterMs: choice.between(0, 3_000), lastsMs: choice.between(minimum, maximum) };
    if (plan.every((other) => areCompatible(other, planned))) plan.push(planned);
  }
  return { plan: plan.sort((a, b) => a.afterMs - b.afterMs), choice };
}

function allFaults(fleet: Fleet, clock: boolean): readonly Fault[] {
  const long = grantMs(fleet.profile);
  const durations = { long, short: [200, long], any: [200, 3 * long] } as const;
  return [
    ...hostFaults(durations),
    ...networkFaults(durations),
    ...operatorFaults(durations, clock),
    ...resourceFaults(durations),
  ];
}

const exclusiveFaults: readonly string[] = ["disk of the voter lost", "all agents restarted in turn"];

/** An episode has at most one network fault, and a power or dead-man fault is the only fault on its host. */
function areCompatible(one: PlannedFault, other: PlannedFault): boolean {
  const touched = [one.fault.touches, other.fault.touches] as const;
  const once: readonly string[] = ["network", "policy", "clock"];
  if (touched[0] === touched[1] && (once.includes(touched[0]) || one.host === other.host)) return false;
  // These faults run alone. Otherwise two of three votes could be lost permanently, or a rolling restart could wait for
  // a host that is down.
  if ([one, other].some(({ fault }) => exclusiveFaults.includes(fault.name))) return false;
  // This fault kills the agent of every host, so it needs all hosts up and every dead-man working.
  const all = [one, other].findIndex(({ fault }) => fault.name === "all agents crash");
  if (all >= 0) return touched[1 - all] === "network";
  // A known limit, which the status reports: if both the agent and the dead-man are out of action and there is no
  // watchdog device, nothing stops the guest.
  if (touched.includes("dead-man") && touched.includes("network")) return false;
  return one.host !== other.host || !(touched.includes("power") || touched.includes("dead-man"));
}
