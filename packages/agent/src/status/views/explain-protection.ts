/** Explanation steps for whether a host has the right to run a guest, and whether it does. */

import type { HostId, RunReason } from "@berth/claims";
import { storageFindingCodes } from "@berth/host-policy/storage-findings";
import { formatDuration } from "@berth/model";
import { leaseLeftText } from "../findings/lease-text.ts";
import type { ExplainStep } from "../items/status-items.ts";
import type { ExplainContext } from "./explain-context.ts";
import { reportsReadiness, startObstacle } from "./failover.ts";
import { itemsOf } from "./fleet-guests.ts";
import { failedStep, votersText } from "./host-obstacles.ts";
import { ownerState } from "./owner-state.ts";

/** Returns the steps in the order in which the protocol checks them. */
export function explainProtection(context: ExplainContext): ExplainStep[] {
  const executes = executionStep(context);
  if (context.known?.promise === undefined) return [executes];
  return [
    claimStep(context),
    failedStep(context, "lease", "lease") ?? leaseStep(context),
    ...pinSteps(context),
    fenceStep(context),
    deadManStep(context),
    ...storageSteps(context),
    executes,
  ];
}

function pinSteps(context: ExplainContext): ExplainStep[] {
  const { known, on, reachability } = context;
  const { pinnedTo, pinAwaits, pinOpponents, isPinnedToPredecessor, reason = "" } = known?.view ?? {};
  const step = (verdict: ExplainStep["verdict"], text: string) => [{ check: "pin", verdict, text }];
  if (isPinnedToPredecessor) return step("no", `it is ${reason}`);
  if (pinnedTo === on.host) return step("yes", `it is pinned to ${pinnedTo}, and keeps running there without a lease`);
  if (pinnedTo !== undefined) {
    const remedy = reachability.get(pinnedTo)?.isReachable
      ? ""
      : `; if that host is off, \`berth confirm-dead ${pinnedTo}\` ends the pin`;
    return step("no", `it is pinned to ${pinnedTo}${remedy}`);
  }
  if (pinOpponents !== undefined) {
    const reasons = pinOpponents.map((host) => opponentText(context, host)).join("; ");
    return step(
      "yes",
      `it has a local disk, but no pin until every other host reports that it lacks that disk: ${reasons}`,
    );
  }
  if (pinAwaits === undefined) return [];
  const help =
    pinAwaits === "setting"
      ? "on_isolated=run_if_pinned would keep it running"
      : `its pin waits for ${pinAwaits.join(", ")} to report a supported release`;
  return step("yes", `it cannot fail over, but still pauses with its host's lease; ${help}`);
}

function opponentText({ snapshot, guest, reachability }: ExplainContext, host: HostId): string {
  const status = reachability.get(host);
  if (status?.isReachable === false) return status.silence;
  if (!reportsReadiness(snapshot, host)) return `${host} has not reported whether it could start it`;
  const obstacle = startObstacle(snapshot, host, guest);
  return obstacle === undefined ? `${host} reports no obstacle` : `${host} reports only this: ${obstacle.why}`;
}

/** Describes what does and does not protect the guest's disks in a failover. Neither keeps the guest from running. */
function storageSteps({ snapshot, guest, known }: ExplainContext): ExplainStep[] {
  const about = snapshot.policy.diagnostics.filter(({ code }) => storageFindingCodes.has(code));
  const own = about.filter((diagnostic) => diagnostic.guest === guest);
  const isGossip = known?.adverts.some(({ advert }) => advert.mode === "gossip") === true;
  const texts = [...((!isGossip && snapshot.protectionOf?.(guest)) || []), ...own.map(({ message }) => message)];
  if (known?.view?.wasRestartedAfterFence)
    texts.push(`it was restarted on ${snapshot.self}, because a storage fence had broken its writes`);
  return texts.map((text) => ({ check: "storage", verdict: "yes", text }));
}

function claimStep({ known, on, reachability }: ExplainContext): ExplainStep {
  const check = "claim";
  const claim = known?.claim;
  const own = on.self && known?.view !== undefined ? ` (${known.view.phase}: ${known.view.reason})` : "";
  if (claim === undefined) return { check, verdict: "no", text: `no host has claimed it yet${own}` };
  const { owner, epoch, next } = claim.claim;
  const gossip = known?.adverts.some(({ advert }) => advert.mode === "gossip") === true;
  const granted = gossip
    ? "; gossip mode: its host claimed it without the voters, so it may also run on the other side of a partition"
    : "";
  if (owner === on.host) return { check, verdict: "yes", text: `${on.host} owns it, epoch ${epoch}${granted}` };
  if (owner === null) {
    const reservation = next === undefined ? "" : `; reserved for ${next}`;
    return { check, verdict: "no", text: `it was released at epoch ${epoch}${reservation}${own}` };
  }
  const silence = reachability.get(owner)?.silence ?? "";
  const state = silence === "" ? ` (${ownerState(owner, reachability)})` : `; ${silence}`;
  return { check, verdict: "no", text: `${owner} owns it, epoch ${epoch}${state}` };
}

function leaseStep({ on, snapshot }: ExplainContext): ExplainStep {
  const check = "lease";
  if (on.self) {
    const left = leaseLeftText(Math.round(snapshot.claims.leaseRemainingMs / 100) / 10);
    return { check, verdict: "yes", text: `the lease has ${left} left; ${votersText(snapshot)}` };
  }
  if (!on.isReachable || on.advert === undefined)
    return { check, verdict: "unknown", text: `whether ${on.host} has a lease is not known` };
  return { check, verdict: "yes", text: `${on.host} reports that it has a lease` };
}

/** A guest leaves an unreachable owner only once that is fenced. A fenced host stops all guests before it rejoins. */
function fenceStep({ on, known, snapshot, reachability }: ExplainContext): ExplainStep {
  const check = "fence";
  const claim = known?.claim?.claim;
  const owner = claim?.owner ?? null;
  const otherOwner = owner === null || owner === on.host ? undefined : reachability.get(owner);
  if (otherOwner !== undefined && !otherOwner.isReachable && claim !== undefined) {
    const { view } = known ?? {};
    if (view?.claim?.epoch === claim.epoch && view.mayRunOn === undefined)
      return { check, verdict: "yes", text: `${owner} no longer runs it: that host is fenced or confirmed dead` };
    return { check, verdict: "no", text: mayRunText(view?.mayRunOn?.reason ?? "grant", otherOwner.host, claim.inc) };
  }
  const past = known?.adverts.find(({ origin, advert }) => origin === on.host && advert.owner === on.host)?.advert;
  if (
    past !== undefined &&
    claim !== undefined &&
    owner !== on.host &&
    past.mode === "quorum" &&
    past.epoch < claim.epoch
  ) {
    return {
      check,
      verdict: "no",
      text: `it was claimed at epoch ${claim.epoch} after ${on.host} had it at ${past.epoch}: ${on.host} was fenced or released it, and its dead-man stops any remaining copy`,
    };
  }
  const inc = on.self ? snapshot.claims.inc : on.advert?.inc;
  if (inc === undefined) return { check, verdict: "unknown", text: `the incarnation of ${on.host} is not known` };
  if (owner === on.host && claim !== undefined && claim.inc < inc) {
    return {
      check,
      verdict: "no",
      text: `the claim belongs to incarnation ${claim.inc}; ${on.host} is now at incarnation ${inc} and must claim again`,
    };
  }
  return { check, verdict: "yes", text: `${on.host} is at incarnation ${inc}` };
}

function mayRunText(reason: RunReason, host: HostId, inc: number): string {
  switch (reason) {
    case "pin":
      return `${host} may still run it: no fence stops a pinned guest`;
    case "unconfined":
      return `${host} may still run it: no fence stops a guest in gossip mode`;
    case "unguarded":
      return `${host} may still run it, because it has no watchdog device; if it is off, run \`berth confirm-dead ${host}\``;
    case "hold":
      return `${host} may still run it: a hold or a planned restart has extended its lease`;
    case "extension":
      return `${host} may still run it: that host keeps its lease without a peer connection`;
    case "grant":
    case "unfenced":
      return `incarnation ${inc} of ${host} must be fenced first, which the voters do only after its lease has expired`;
  }
}

function deadManStep({ on, snapshot }: ExplainContext): ExplainStep {
  const check = "dead-man";
  if (!on.self) return { check, verdict: "unknown", text: `the dead-man of ${on.host} reports only to its own agent` };
  const { sign, heartbeat } = snapshot.deadMan;
  if (sign !== "alive")
    return { check, verdict: "no", text: `the dead-man is ${sign}: without it no guest is started or resumed` };
  if (heartbeat?.expired === true)
    return { check, verdict: "no", text: "the dead-man's deadline has passed: it is stopping protected guests" };
  return { check, verdict: "yes", text: "the dead-man is active and its deadline has not passed" };
}

function executionStep({ known, on, snapshot, reachability, guest }: ExplainContext): ExplainStep {
  const check = "execution";
  const copy = known && itemsOf(known, snapshot, reachability).find(({ host }) => host === on.host);
  if (!on.isReachable) return { check, verdict: "unknown", text: on.silence };
  if (copy === undefined) return { check, verdict: "no", text: `${on.host} has no running or claimed copy of it` };
  if (copy.state === "unknown")
    return { check, verdict: "unknown", text: copy.state_reason ?? "no status was reported for it" };
  const twice = copy.duplicate ? "; the same UUID runs on another host as well" : "";
  const age = on.self ? "" : `, reported ${formatDuration((on.ageMs ?? 0) / 1_000)} ago`;
  const verdict = copy.state === "running" ? "yes" : "no";
  const isOrdinary = copy.state === "running" && copy.here?.phase !== "stopping";
  const why = isOrdinary || !on.self || copy.here === null ? "" : `: ${copy.here.reason}`;
  return { check, verdict, text: `${guest} is ${copy.state} on ${on.host}${age}${twice}${why}` };
}
