/**
 * Is the claim that is known of a guest really one?
 *
 * What a host knows of a claim can come from a single voter: a value that was accepted there and never chosen. Two such
 * leftovers, each named to another host, look like two live owners, and every host would wait for one of them for ever. A
 * true owner says so itself in its gossip; where the named one stays silent although it lives, the registers are asked again,
 * at a majority. The host that is named there then finds itself the owner, and claims the guest or gives it up.
 */
import type { Now } from "../time.ts";
import type { ControllerContext } from "./context.ts";
import type { GuestState } from "./state.ts";

/** How long the named owner may be silent, and how long between two questions. @default 30 s: gossip is there in 1 s, or cut for longer */
const doubtMs = 30_000;

/** From when on (boot-time) the registers are asked; undefined while the named owner confirms the claim, or there is none. */
export function verifyDueMs(context: ControllerContext, g: GuestState): number | undefined {
  const owner = g.known?.owner ?? null;
  if (owner === null || owner === context.self) return undefined;
  if (context.gossip.store.guest(g.guest).get(owner)?.owner === owner) return undefined;
  return Math.max(g.knownSinceMs, g.doubtedMs) + doubtMs;
}

/**
 * From when on (boot-time) an owner that is not heard of is asked for at the voters, by a claim: they know whether it
 * lives. Their answers to renewals name only so many late hosts (`guestsPerMessage`), and it may not be among them.
 */
export function silenceDueMs(context: ControllerContext, g: GuestState): number {
  const owner = g.known?.owner ?? null;
  if (owner === null || owner === context.self) return Number.POSITIVE_INFINITY;
  const patienceMs = Math.max(doubtMs, 3 * context.gossip.refreshMs);
  return (
    Math.max(context.gossip.heardMs(owner) ?? 0, g.knownSinceMs, context.here.startedMs, g.silenceAskedMs) + patienceMs
  );
}

/** The question was not answered; it is put again at this moment (boot-time), not only after the whole pause. */
export function askAgainAt(g: GuestState, retryAtMs: number): void {
  if (g.doubtedMs > 0) g.doubtedMs = retryAtMs - doubtMs;
}

/** Asks a majority what the register says, and not again for a while. */
export function verifyClaim(context: ControllerContext, g: GuestState, now: Now): void {
  g.doubtedMs = now.bootMs;
  context.claimant.propose(g.guest, { kind: "refresh" });
  context.wakeGuest(g, now.bootMs + doubtMs);
}
