import type { HostId } from "@berth/claims";
import type { Reachability } from "./reachability.ts";

/** Briefly describes the state of a claim's owner. */
export function ownerState(owner: HostId | null, heard: ReadonlyMap<HostId, Reachability>): string {
  if (owner === null) return "released";
  const hearing = heard.get(owner);
  if (hearing === undefined) return `unknown (${owner} is not a member)`;
  if (!hearing.heard) return `unknown (${hearing.silence})`;
  if (hearing.self) return "this host";
  if (hearing.advert === undefined) return "heard";
  return hearing.advert.leased ? "leased" : "without a lease";
}
