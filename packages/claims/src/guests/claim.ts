import type { OwnedClaim, ReleasedClaim } from "../records.ts";
import type { HostId } from "../types.ts";

export type Claim =
  | { readonly is: "free" }
  /**
   * The guest runs here unclaimed. It is left alone until `untilMs` (boot time), then claimed. `ours`: it ran in gossip
   * mode or its claim has been proposed, so it is on the dead-man's list. Until then, a guest that predates Berth is
   * not touched.
   */
  | { readonly is: "adopting"; readonly untilMs: number; readonly ours: boolean }
  | { readonly is: "owned"; readonly claim: OwnedClaim }
  /** The claim is dropped locally, and its release has yet to reach a majority. */
  | { readonly is: "released"; readonly claim: ReleasedClaim }
  /** The register has named another owner since this copy was observed, so the copy may be destroyed. */
  | { readonly is: "lost"; readonly to: HostId };

export const free: Claim = { is: "free" };

export function ownedClaim({ claim }: { readonly claim: Claim }): OwnedClaim | undefined {
  return claim.is === "owned" ? claim.claim : undefined;
}
