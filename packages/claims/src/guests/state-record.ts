/** The owner keeps the version of the guest's state record in the guest's register (`../state-version.ts`). */
import type { HostEvent } from "../events.ts";
import { compareStateVersions, type StateVersion, stateVersionOf, withStateVersion } from "../state-version.ts";
import type { Now } from "../time.ts";
import { ownedClaim } from "./claim.ts";
import { become } from "./claim-change.ts";
import type { GuestParts } from "./parts.ts";
import type { GuestState } from "./state.ts";

/** The version in this host's claim; undefined where it has no claim, or the guest no record. */
export function claimedVersion(g: GuestState): StateVersion | undefined {
  return stateVersionOf(ownedClaim(g)?.runId);
}

/** Persists the version with the claim, and repeats the claim at the voters now. */
export function onRecorded(parts: GuestParts, event: Extract<HostEvent, { kind: "recorded" }>, now: Now): void {
  const g = parts.all.get(event.guest);
  const claim = g && ownedClaim(g);
  if (g === undefined || claim?.by !== "quorum") return;
  const before = claimedVersion(g);
  if (before !== undefined && compareStateVersions(event.version, before) <= 0) return;
  become(parts, g, { is: "owned", claim: { ...claim, runId: withStateVersion(claim.runId, event.version) } });
  g.unconfirmed = { blocksResume: event.blocksResume === true || g.unconfirmed?.blocksResume === true };
  g.nextRefreshMs = now.bootMs;
  parts.touch(g);
}
