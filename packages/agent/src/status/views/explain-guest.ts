/**
 * Explains why a guest does or does not run on one host, as a list of checks in order of precedence. The first "no" is
 * the reason. For another host only its gossip is known, so the explanation also lists what cannot be known from here.
 */

import type { GuestId, HostId } from "@berth/claims";
import { formatDuration } from "@berth/model";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { ExplainStep, ExplanationItem } from "../items/status-items.ts";
import type { ExplainContext } from "./explain-context.ts";
import { explainPlacement } from "./explain-placement.ts";
import { explainPolicy } from "./explain-policy.ts";
import { explainProtection } from "./explain-protection.ts";
import { itemsOf, knownGuests } from "./fleet-guests.ts";
import { type Reachability, reachabilityByHost } from "./reachability.ts";
import { obstaclesOf, runsNowhere } from "./runs-nowhere.ts";

/** Returns undefined if `host` is unknown. */
export function explainGuest(snapshot: AgentSnapshot, guest: GuestId, host?: HostId): ExplanationItem | undefined {
  const reachability = reachabilityByHost(snapshot);
  const on = reachability.get(host ?? snapshot.self);
  if (on === undefined) return undefined;
  const context: ExplainContext = { snapshot, guest, known: knownGuests(snapshot).get(guest), reachability, on };
  const steps = [...explainPolicy(context), ...explainPlacement(context), ...explainProtection(context)];
  const runs = runsThere(context);
  const decisive = runs !== "no" ? undefined : steps.find(({ verdict }) => verdict === "no");
  return {
    guest,
    host: on.host,
    runs,
    conclusion: conclusion(context, runs, decisive ?? steps.find(({ verdict }) => verdict === "unknown")),
    decided_by: decisive?.check ?? null,
    steps,
    ...(isNowhere(context) ? { nowhere: obstaclesOf(snapshot, guest) } : {}),
    blind_spots: on.self ? [] : blindSpots(on, snapshot),
  };
}

function runsThere({ known, snapshot, reachability, on }: ExplainContext): ExplanationItem["runs"] {
  if (!on.isReachable) return "unknown";
  const copy = known && itemsOf(known, snapshot, reachability).find(({ host }) => host === on.host);
  if (copy?.state === "unknown") return "unknown";
  return copy?.state === "running" ? "yes" : "no";
}

function isNowhere({ known, snapshot, reachability }: ExplainContext): boolean {
  return known !== undefined && runsNowhere(itemsOf(known, snapshot, reachability), snapshot);
}

function conclusion(
  { guest, on, known, snapshot, reachability }: ExplainContext,
  runs: ExplanationItem["runs"],
  because: ExplainStep | undefined,
): string {
  if (runs === "yes") return `${guest} runs on ${on.host}.`;
  const why = because === undefined ? (known?.view?.reason ?? "nothing blocks it; it is about to start") : because.text;
  if (runs === "unknown") {
    const copy = known && itemsOf(known, snapshot, reachability).find(({ host }) => host === on.host);
    return `Whether ${guest} runs on ${on.host} is unknown: ${on.silence || (copy?.condition_reason ?? why)}.`;
  }
  const elsewhere = (known === undefined ? [] : itemsOf(known, snapshot, reachability)).find(
    ({ state }) => state === "running",
  );
  const instead = elsewhere === undefined ? "" : ` It runs on ${elsewhere.host}.`;
  return `${guest} does not run on ${on.host}: ${why}.${instead}`;
}

function blindSpots(
  { host, isReachable, heardBy, ageMs, advert }: Reachability,
  { self, facts, policy }: AgentSnapshot,
): string[] {
  const spots = [
    `the definitions, disks and dead-man of ${host} are known only there: run \`berth explain\` on ${host}`,
  ];
  const digest = facts.get(host)?.what.policyDigest;
  if (digest !== policy.digest)
    spots.unshift(`the policy shown is that of ${self}; ${host} has a different one, or has not reported it`);
  if (heardBy.length > 0) spots.unshift(`${heardBy.join(", ")} can reach ${host}: run the command there`);
  if (!isReachable)
    spots.unshift(
      `${host} was ${ageMs === undefined ? "never reached" : `last reached ${formatDuration(ageMs / 1_000)} ago`}; its status may be out of date`,
    );
  else if (advert === undefined) spots.unshift(`${host} is reachable but has not reported its status yet`);
  return spots;
}
