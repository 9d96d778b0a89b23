/** What this host has to do with a guest's claim: one of five things, and never two at once. */
import type { OwnedClaim, ReleasedClaim } from "../records.ts";
import type { HostId } from "../types.ts";

/** How a guest's claim stands on this host. */
export type Claim =
  | { readonly is: "free" }
  /**
   * Runs here unclaimed: left alone until this moment (boot-time), then claimed. `ours`: it ran in gossip mode, or its claim has been proposed, so it
   * is on the dead-man's list. Until then a guest from before Berth is not touched.
   */
  | { readonly is: "adopting"; readonly untilMs: number; readonly ours: boolean }
  | { readonly is: "owned"; readonly claim: OwnedClaim }
  /** Forgotten here, and still to be told to the voters. */
  | { readonly is: "released"; readonly claim: ReleasedClaim }
  /** The registers themselves named another owner since this copy was seen: it may be destroyed. */
  | { readonly is: "lost"; readonly to: HostId };

/** Nothing to do with it. */
export const free: Claim = { is: "free" };

/** The claim that this host holds; undefined when it holds none. */
export function ownedClaim({ claim }: { readonly claim: Claim }): OwnedClaim | undefined {
  return claim.is === "owned" ? claim.claim : undefined;
}
