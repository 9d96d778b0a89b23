import type { DiskResponse } from "../../base/disk-request.ts";
import type { Now } from "../../base/time.ts";
import type { HostId } from "../../base/types.ts";
import type { OwnedClaim, ReleasedClaim } from "../../formats/registers.ts";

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

/** Interval at which an owner refreshes a claim that some voter, perhaps a lagging one, has not acknowledged. */
const refreshMs = 60_000;
/**
 * Refresh interval once all voters have acknowledged the claim. Safety does not need it: the lease proves the claim,
 * and voters forget nothing. It repairs anomalies such as a voter's disk restored from a backup. @default 10 min: two
 * writes a second for 1,000 guests
 */
const refreshSettledMs = 600_000;

interface Fields {
  claim: Claim;
  /** The claim names a state version that no majority is known to have yet. */
  isVersionPending: boolean;
  /** According to the last state record under this claim, no other host has a current replica. */
  hasSoleReplica: boolean;
  /** The guest's disks have changed, and the record that names them has not been sent yet. */
  hasUnsentDisks: boolean;
  /** The guest was off while this host had no lease, and its register has not been read since. */
  mayHaveMissedStop: boolean;
  /** Why the guest waits for its state record before it is resumed or released. */
  recordAwaited: string | undefined;
  diskResponse: DiskResponse | undefined;
  nextRefreshMs: number;
}

export type ClaimState = Readonly<Fields>;

export const initialClaim: ClaimState = {
  claim: free,
  isVersionPending: false,
  hasSoleReplica: false,
  hasUnsentDisks: false,
  mayHaveMissedStop: false,
  recordAwaited: undefined,
  diskResponse: undefined,
  nextRefreshMs: 0,
};

export function ownedClaim({ claim }: ClaimState): OwnedClaim | undefined {
  return claim.is === "owned" ? claim.claim : undefined;
}

/** Changes memory only. Use `setClaim`, which also updates the store, the dead-man's list and gossip. */
export function replaceClaim(g: Fields, claim: Claim): void {
  g.claim = claim;
  if (claim.is === "owned") return;
  g.isVersionPending = false;
  g.hasSoleReplica = false;
  g.hasUnsentDisks = false;
  g.mayHaveMissedStop = false;
  g.recordAwaited = undefined;
  g.diskResponse = undefined;
}

/** The previous agent run may have ended before a majority had the claim's state version. */
export function restoreOwnedClaim(g: Fields, claim: OwnedClaim): void {
  g.claim = { is: "owned", claim };
  g.isVersionPending = claim.by === "quorum" && claim.run.version !== undefined;
}

export function noteReplicas(g: Fields, hasSoleReplica: boolean): void {
  g.hasSoleReplica = hasSoleReplica;
}

export function noteUnsentDisks(g: Fields, hasUnsentDisks: boolean): void {
  g.hasUnsentDisks = hasUnsentDisks;
}

export function noteMayHaveMissedStop(g: Fields, mayHaveMissedStop: boolean): void {
  g.mayHaveMissedStop = mayHaveMissedStop;
}

export function awaitRecord(g: Fields, why: string | undefined): void {
  g.recordAwaited = why;
}

export function noteDiskResponse(g: Fields, response: DiskResponse): void {
  g.diskResponse = response;
}

export function publishVersion(g: Fields, atMs: number): void {
  g.isVersionPending = true;
  g.nextRefreshMs = atMs;
}

export function confirmVersion(g: Fields): void {
  g.isVersionPending = false;
}

export function refreshAt(g: Fields, atMs: number): void {
  g.nextRefreshMs = atMs;
}

export function scheduleRefresh(g: Fields, now: Now): void {
  g.nextRefreshMs = refreshDueMs(now, refreshMs);
}

/** Called once all voters have acknowledged the claim. */
export function postponeRefresh(g: Fields, now: Now): void {
  g.nextRefreshMs = refreshDueMs(now, refreshSettledMs);
}

/** Undoes {@link postponeRefresh}. */
export function advanceRefresh(g: Fields, now: Now): void {
  g.nextRefreshMs = Math.min(g.nextRefreshMs, refreshDueMs(now, refreshMs));
}

/** Returns the next refresh time (boot time), aligned so that the claims of all guests of a host share messages. */
function refreshDueMs(now: Now, everyMs: number): number {
  return (Math.floor(now.bootMs / everyMs) + 1) * everyMs;
}
