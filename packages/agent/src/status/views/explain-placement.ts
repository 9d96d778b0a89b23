/** Explanation steps for holds, affinity rules, start order and health conditions. Each appears only if it applies. */

import { decodeGuestAdvert, unmetAffinityRules } from "@berth/claims";
import { guestHold, heldText, hostHold } from "@berth/fleet/membership/holds";
import { promisedPlacements } from "@berth/host-policy/promised-placements";
import { listed } from "../findings/finding.ts";
import type { ExplainStep } from "../items/status-items.ts";
import type { ExplainContext } from "./explain-context.ts";
import { failoverOf } from "./failover.ts";
import { blockedText, isBlocked } from "./failover-text.ts";
import { itemsOf } from "./fleet-guests.ts";
import { replicationItems, replicationText } from "./replication.ts";

/** A step's verdict is "no" if it is the reason why the guest does not run at all. */
export function explainPlacement(context: ExplainContext): ExplainStep[] {
  return [holdStep, affinityStep, orderStep, conditionStep, replicationStep, failoverStep].flatMap(
    (step) => step(context) ?? [],
  );
}

function holdStep({ snapshot, guest, known, reachability }: ExplainContext): ExplainStep | undefined {
  const [check, owner] = ["hold", known?.claim?.claim.owner ?? undefined];
  const own = guestHold(snapshot.claims, guest);
  const hold = own ?? hostHold(snapshot.claims, owner);
  if (hold === undefined || known === undefined) return undefined;
  const runs = itemsOf(known, snapshot, reachability).some(({ state }) => state === "running");
  if (own !== undefined)
    return { check, verdict: runs ? "yes" : "no", text: `${heldText(hold)}: Berth neither starts, stops nor moves it` };
  if (owner === undefined) return undefined;
  const isAway = reachability.get(owner)?.isReachable !== true || reachability.get(owner)?.advert?.leased === false;
  const text = `${heldText(hold)}: it stays with ${owner}`;
  return isAway
    ? { check, verdict: "no", text: `${text}, unless \`berth confirm-dead ${owner}\` frees it` }
    : { check, verdict: "yes", text };
}

function affinityStep({ snapshot, guest, known }: ExplainContext): ExplainStep | undefined {
  const tags = known?.promise?.kind === "guest" ? known.promise.placement : undefined;
  const owner = known?.claim?.claim.owner ?? null;
  if ((tags?.apart ?? tags?.with ?? tags?.prefer) === undefined || owner === null || !snapshot.books) return undefined;
  const unmet = unmetAffinityRules(snapshot.books(), guest);
  const text =
    unmet.length === 0
      ? `its affinity rules are met on ${owner}`
      : `not met on ${owner}: ${unmet.join(", ")}; affinity rules apply at placement and never move a running guest`;
  return { check: "wishes", verdict: "yes", text };
}

function orderStep({ snapshot, known }: ExplainContext): ExplainStep | undefined {
  if (known?.promise?.kind !== "guest" || known.promise.dependsOn.length === 0) return undefined;
  const after = promisedPlacements(snapshot.policy).get(known.promise)?.after;
  if (after === undefined) return undefined;
  const owner = known.claim?.claim.owner;
  if (known.adverts.some(({ origin, advert }) => origin === owner && decodeGuestAdvert(advert).stage === "waits"))
    return {
      check: "order",
      verdict: "no",
      text: `its start on ${owner} waits for ${listed(after)} to be up (depends_on)`,
    };
  return { check: "order", verdict: "yes", text: `it starts after ${listed(after)} (depends_on)` };
}

function conditionStep({ snapshot, known, reachability }: ExplainContext): ExplainStep | undefined {
  const copy = known && itemsOf(known, snapshot, reachability).find(({ condition }) => condition !== undefined);
  return copy && { check: "condition", verdict: "no", text: `on ${copy.host}: ${copy.condition_reason}` };
}

/** The verdict is never "no", because the start check reports whether a replica keeps the guest off. */
function replicationStep({ snapshot, guest }: ExplainContext): ExplainStep | undefined {
  const items = replicationItems(snapshot).filter((item) => item.guest === guest);
  if (items.length === 0) return undefined;
  return { check: "replication", verdict: "yes", text: items.map(replicationText).join("; ") };
}

/** Shown only for the host that runs the guest, so that it is never mistaken for a reason why it does not run. */
function failoverStep({ snapshot, known, reachability, on }: ExplainContext): ExplainStep | undefined {
  const failover = known && failoverOf(known, snapshot);
  if (known === undefined || failover === undefined || failover.obstacles.length === 0) return undefined;
  if (!itemsOf(known, snapshot, reachability).some(({ host, state }) => host === on.host && state === "running"))
    return undefined;
  const able = listed([...failover.ready, ...failover.unknown]) || "no other host";
  const text = `${able} could take it; ${blockedText(failover)}`;
  return { check: "failover", verdict: isBlocked(failover) ? "no" : "yes", text };
}
