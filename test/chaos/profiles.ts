import { grantMs, type Profile, profiles } from "@berth/claims";
import type { ProfileName } from "../support/fleet/fleet.ts";

export const profileNames = Object.keys(profiles) as readonly ProfileName[];

/** Time allowed for a fleet to recover. A failover, a voter's quarantine and a new incarnation each wait for D_A. */
export function recoveryMs(profile: Profile): number {
  return Math.max(60_000, 40_000 + 4 * grantMs(profile));
}
