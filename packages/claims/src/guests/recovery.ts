/** Restores the previous agent run's state: the stored claims, and the dead-man's list if the boot is the same. */

import type { DeadManFeed } from "../base/ready.ts";
import type { GuestId } from "../base/types.ts";
import type { DurableRecord } from "../formats/records.ts";
import { decodeOwned, decodeReleased } from "../formats/registers.ts";
import { bidMs } from "./claiming/adoption.ts";
import { type ControllerContext, stateOf } from "./context.ts";
import { restoreResume } from "./state/action.ts";
import { delayProposal } from "./state/candidacy.ts";
import { type Claim, replaceClaim, restoreOwnedClaim } from "./state/claim.ts";
import { restoreKnownClaim } from "./state/known-claim.ts";
import { restoreFeedEntry } from "./state/process.ts";

export function recoverGuests(
  context: ControllerContext,
  durable: readonly DurableRecord[],
  feed: DeadManFeed | undefined,
): void {
  const untilMs = context.here.startedMs + bidMs;
  for (const record of durable) {
    if (record.kind === "owned" && record.value !== null) {
      const g = stateOf(context, record.guest);
      const claim = decodeOwned(record.guest, record.value);
      restoreOwnedClaim(g, claim);
      restoreKnownClaim(g, { ...claim, owner: context.self });
      context.advertChanged(g);
      delayProposal(g, record.value.by === "gossip" ? untilMs : 0);
    } else if (record.kind === "released" && record.value !== null)
      restoreUnlessOwned(context, record.guest, { is: "released", claim: decodeReleased(record.guest, record.value) });
    else if (record.kind === "adopting" && record.value !== null) {
      const ours = feed?.guests.some(({ guest }) => guest === record.guest) === true;
      restoreUnlessOwned(context, record.guest, { is: "adopting", untilMs, ours });
    }
  }
  for (const guest of feed?.guests ?? []) {
    const g = stateOf(context, guest.guest);
    restoreResume(g, guest);
    restoreFeedEntry(g, guest);
  }
}

/** An older agent may have left the record of a release or adoption next to a newer claim. */
function restoreUnlessOwned(context: ControllerContext, guest: GuestId, claim: Claim): void {
  const g = stateOf(context, guest);
  if (g.claim.is !== "owned") replaceClaim(g, claim);
}
