import type { HostId } from "@berth/claims";
import type { Reachability } from "./reachability.ts";

export function ownerState(owner: HostId | null, reachability: ReadonlyMap<HostId, Reachability>): string {
  if (owner === null) return "released";
  const status = reachability.get(owner);
  if (status === undefined) return `unknown (${owner} is not a member)`;
  if (!status.isReachable) return `unknown (${status.silence})`;
  if (status.self) return "this host";
  if (status.advert === undefined) return "heard";
  return status.advert.leased ? "leased" : "without a lease";
}
