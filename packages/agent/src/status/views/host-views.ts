import { placementKey } from "@berth/host-policy/placement-key";
import type { EnvironmentPromise, ObservedNetwork } from "@berth/model";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { Unreachable } from "../items/envelope.ts";
import type { NetworkItem } from "../items/status-items.ts";
import { reachabilityByHost, seconds } from "./reachability.ts";

export function networkItems(snapshot: AgentSnapshot): NetworkItem[] {
  const { observation, policy, self, hypervisorProblem } = snapshot;
  const promises = new Map(policy.promises.flatMap((one) => (one.kind === "network" ? [[one.name, one]] : [])));
  const found = new Map(observation?.what.networks.map((network) => [network.name, network]));
  return [...new Set([...promises.keys(), ...found.keys()])].sort().map((name) => {
    const network = found.get(name);
    const promise = promises.get(name);
    return {
      name,
      host: self,
      type: promise?.type ?? null,
      state: hypervisorProblem !== undefined || observation === undefined ? "unknown" : networkState(network),
      promised: promise?.state ?? null,
      uuid: network?.uuid ?? null,
      autostart: network?.autostart ?? null,
      persistent: network?.persistent ?? null,
      age_seconds: seconds(observation?.ageMs ?? 0),
    };
  });
}

function networkState(network: ObservedNetwork | undefined): string {
  if (network === undefined) return "absent";
  return network.active ? "active" : "inactive";
}

/** Lists the other hosts as missing, so that a network list, which covers only this host, does not look complete. */
export function networksElsewhere(snapshot: AgentSnapshot): Unreachable[] {
  return [...reachabilityByHost(snapshot).values()].flatMap(({ host, self, member }) =>
    self || member?.hypervisor === false ? [] : [{ host, reason: "networks are reported only by their own host" }],
  );
}

export function matchingHosts({ hostClass }: EnvironmentPromise, snapshot: AgentSnapshot): readonly string[] {
  const key = placementKey(hostClass);
  return [...reachabilityByHost(snapshot).values()].flatMap(({ host, isReachable, advert }) =>
    isReachable && advert?.matches.includes(key) === true ? [host] : [],
  );
}

export function passAgeSeconds({ lastPass, wallClockMs }: AgentSnapshot): number | null {
  if (lastPass === undefined) return null;
  return seconds(wallClockMs - Date.parse(lastPass.startedAt) - lastPass.durationSeconds * 1000);
}
