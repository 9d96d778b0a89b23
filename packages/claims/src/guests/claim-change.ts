/** The only place where a claim changes, so that the store, the dead-man's list and gossip change in one batch. */

import type { GuestId } from "../base/types.ts";
import type { DurableRecord } from "../formats/records.ts";
import { encodeOwned, encodeReleased } from "../formats/registers.ts";
import type { ControllerContext } from "./context.ts";
import { type Claim, replaceClaim } from "./state/claim.ts";
import { clearDeparture } from "./state/departure.ts";
import { endStartWait } from "./state/dependencies.ts";
import type { GuestState } from "./state.ts";

/** The old record is deleted before the new one is written. */
export function setClaim(context: ControllerContext, g: GuestState, claim: Claim): void {
  const before = g.claim;
  const gone = recordOf(g.guest, before);
  if (gone !== undefined && before.is !== claim.is) context.outbox.persist({ ...gone, value: null });
  const record = recordOf(g.guest, claim);
  if (record !== undefined) context.outbox.persist(record);
  replaceClaim(g, claim);
  if (claim.is !== "owned") {
    clearDeparture(g);
    endStartWait(g);
  }
  context.feedChanged();
  context.advertChanged(g);
}

function recordOf(
  guest: GuestId,
  claim: Claim,
): Extract<DurableRecord, { kind: "owned" | "released" | "adopting" }> | undefined {
  switch (claim.is) {
    case "owned":
      return { kind: "owned", guest, value: encodeOwned(claim.claim) };
    case "released":
      return { kind: "released", guest, value: encodeReleased(claim.claim) };
    case "adopting":
      return { kind: "adopting", guest, value: true };
    default:
      return undefined;
  }
}
