/**
 * Adoption: a guest that ran before Berth knew of it is claimed *before* it is touched. Installing an agent
 * never pauses production.
 *
 * What tells it from a guest that an operator started by hand on the wrong host: policy promises it for the first time ever
 * on this host. The names that were promised before are durable, and so is an adoption that has begun.
 */
import type { Now } from "../time.ts";
import type { PromisedGuest } from "../types.ts";
import { force } from "./actions.ts";
import { mayAdopt } from "./candidates.ts";
import { type Claim, free } from "./claim.ts";
import { setClaim } from "./claim-change.ts";
import type { ControllerContext } from "./context.ts";
import { copiesOf } from "./copies.ts";
import { type GuestState, ownerOf, setPhase } from "./state.ts";
import { survivor } from "./survivor-order.ts";

/** Bid window: how long a host listens for other copies before it claims one that it found running. */
export const bidMs = 3_000;
/** How often the claim is tried while it cannot be had, for lack of a majority for instance. */
const tryAgainMs = 1_000;

/** Begins, durably. `ours`: see `claim.ts`. */
export function beginAdoption(context: ControllerContext, g: GuestState, ours: boolean, now: Now): void {
  setClaim(context, g, { is: "adopting", untilMs: now.bootMs + bidMs, ours });
}

/**
 * Waits out the bid window and the first moments of the lease, yields to an older copy, claims. From then on the guest pauses when the lease is
 * lost, and a host on which agents have just been started may be too busy to keep it. False when it yielded: the copy belongs to no host then. */
export function adopt(
  context: ControllerContext,
  g: GuestState,
  promise: PromisedGuest,
  { untilMs, ours }: Extract<Claim, { is: "adopting" }>,
  now: Now,
): boolean {
  const stays = survivor(g.guest, promise.keep, copiesOf(context, g, promise, now));
  if (stays !== undefined && stays.host !== context.self) {
    setClaim(context, g, free);
    const text = `${g.guest} also runs on ${stays.host}, which keeps it`;
    context.outbox.note({ level: "alarm", code: "DUPLICATE_YIELDS", guest: g.guest, text });
    return false;
  }
  setPhase(g, "adopting", ours ? "runs here; being claimed" : "found running; claiming it without interrupting it");
  if (ours && g.observed?.state === "running" && context.rules.mustSuspend(context.holder.isLeased(now)))
    force(context, g, "suspend", "this host has no lease", now);
  const atMs = Math.max(untilMs, g.nextTryMs);
  if (now.bootMs >= atMs) {
    if (mayAdopt(context, now) && (ours || context.holder.isSteady(now))) {
      if (!ours && context.rules.protectsFromProposal()) setClaim(context, g, { is: "adopting", untilMs, ours: true });
      context.claimant.propose(g.guest, { kind: "claim", evenIfReserved: true }, ownerOf(g));
    }
    g.nextTryMs = now.bootMs + tryAgainMs;
  }
  context.wakeGuest(g, Math.max(atMs, g.nextTryMs));
  return true;
}
