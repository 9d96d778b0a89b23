/**
 * The previous owner may have writes in flight that its storage delivers much later. With `disk_fence`, the guest is
 * not started until that host is cut off from the disks: by the configured command, by `confirm-dead`, or because it
 * has begun a new incarnation.
 */

import type { HostEvent } from "../../base/events.ts";
import type { Now } from "../../base/time.ts";
import type { GuestId, HostId, PromisedGuest } from "../../base/types.ts";
import { allUnfenced } from "../../claimant/unfenced.ts";
import { noRun, type Unfenced } from "../../formats/run-id.ts";
import { beginAction } from "../actions.ts";
import { setClaim } from "../claim-change.ts";
import type { ControllerContext } from "../context.ts";
import { ownedClaim, refreshAt } from "../state/claim.ts";
import { setPhase } from "../state/phase.ts";
import { addFencedOwners, forgetFencedOwners, noteStartBlocked } from "../state/start.ts";
import type { GuestState } from "../state.ts";

/** Fences the next former owner from the guest's disks, if required. Returns true while the start must wait. */
export function fenceDisks(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): boolean {
  const remaining = unfencedOwners(context, g, promise, now);
  const next = remaining.find(({ needsPowerOff }) => needsPowerOff || promise.diskFence !== undefined);
  if (next === undefined || context.rules.startsUnfenced(remaining.length)) return false;
  const { host } = next;
  if (next.needsPowerOff ? promise.powerFenced?.includes(host) : promise.diskFence === "command") {
    setPhase(g, "starting", `fencing ${host} from its disks (disk_fence)`);
    beginAction(
      context,
      g,
      { kind: "fence-disk", ...next, why: `${host} ran the guest and may still have writes in flight` },
      now,
    );
    return true;
  }
  const why = next.needsPowerOff
    ? unguardedText(host)
    : `${host} may still have writes in flight; \`berth confirm-dead ${host}\` lets it start (disk_fence)`;
  if (g.startProblem !== why)
    context.outbox.log({ level: "alarm", code: "DISK_FENCE_WAITS", guest: g.guest, host, text: `${g.guest}: ${why}` });
  noteStartBlocked(g, why);
  setPhase(g, "starting", "waiting until its disks are safe to use");
  return true;
}

export function unguardedText(host: HostId): string {
  return `${host} has no watchdog device, and may still run it; if that host is off, \`berth confirm-dead ${host}\` lets it start`;
}

/** Whether the start of an owned guest waits for an operator to confirm that a former owner is off. */
export function awaitsConfirmation(g: GuestState): boolean {
  const { diskFence, powerFenced } = g.promise ?? {};
  const needsOperator = ({ host, needsPowerOff }: Unfenced) =>
    needsPowerOff ? !powerFenced?.includes(host) : diskFence === "confirmed";
  return g.phase === "starting" && (ownedClaim(g)?.run ?? noRun).unfenced.some(needsOperator);
}

/** Removes the former owners that are cut off from the claim, and returns the others. */
export function unfencedOwners(
  context: ControllerContext,
  g: GuestState,
  promise: PromisedGuest,
  now: Now,
): readonly Unfenced[] {
  const hosts = (ownedClaim(g)?.run ?? noRun).unfenced;
  const tracksFormerOwners = promise.diskFence !== undefined || promise.acquiresDisks === true;
  const remaining = hosts.filter((host) => (tracksFormerOwners || host.needsPowerOff) && !isCutOff(context, host));
  if (remaining.length < hosts.length) setUnfenced(context, g, remaining, now);
  return remaining;
}

/** Stores the former hosts of an added disk with the claim, because the next refresh would erase them otherwise. */
export function inheritOwners(context: ControllerContext, guest: GuestId, hosts: readonly Unfenced[]): void {
  const g = context.all.get(guest);
  const claim = g && ownedClaim(g);
  if (g?.promise?.diskFence === undefined || claim === undefined) return;
  const unfenced = allUnfenced([claim.run.unfenced, hosts.filter(({ host }) => host !== context.self)]);
  if (unfenced !== undefined)
    setClaim(context, g, { is: "owned", claim: { ...claim, run: { ...claim.run, unfenced } } });
}

export function onDiskFenced(
  context: ControllerContext,
  g: GuestState,
  { act: action, outcome, reason }: Extract<HostEvent, { kind: "act-done" }>,
  now: Now,
): void {
  if (action.kind !== "fence-disk") return;
  const { host } = action;
  const hosts = (ownedClaim(g)?.run ?? noRun).unfenced;
  if (outcome === "done") {
    if (action.needsPowerOff) confirmOff(context, host, action.inc);
    setUnfenced(
      context,
      g,
      hosts.filter((other) => other.host !== host),
      now,
    );
    const text = reason ?? `${host} fenced from the disks of ${g.guest}`;
    context.outbox.log({ level: "info", code: "DISK_FENCED", guest: g.guest, host, text });
    return;
  }
  const text = `${g.guest} stays off: ${host} could not be fenced from its disks: ${reason ?? "no reason given"}`;
  context.outbox.log({ level: "alarm", code: "DISK_FENCE_FAILED", guest: g.guest, host, text });
}

export function isCutOff(context: ControllerContext, former: Unfenced): boolean {
  return (context.here.confirmedOff.get(former.host) ?? 0) >= former.inc || hasRejoined(context, former);
}

function hasRejoined({ gossip }: ControllerContext, { host, inc }: Unfenced): boolean {
  return (gossip.store.hosts.get(host)?.inc ?? 0) > inc;
}

/**
 * Returns the hosts that lost the guest without stopping it. A host that has rejoined is excluded: it may run other
 * guests on the same storage, and must not be cut off.
 */
export function formerOwners(context: ControllerContext, g: GuestState): readonly Unfenced[] {
  const claim = ownedClaim(g);
  if (claim?.by !== "quorum" || g.promise?.acquiresDisks !== true) return [];
  return [...g.fencedOwners, ...claim.run.unfenced].filter((former) => !hasRejoined(context, former));
}

/** Clears the former owners once the guest has started here, because the start took the disks from them. */
export function forgetFormerOwners(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): void {
  if (promise.acquiresDisks !== true) return;
  const isNamed = (ownedClaim(g)?.run ?? noRun).unfenced.length > 0;
  if (isNamed && promise.diskFence === undefined) setUnfenced(context, g, [], now);
  forgetFencedOwners(g);
}

/** Persists the new list of unfenced hosts, and schedules an immediate refresh that sends it to the voters. */
function setUnfenced(context: ControllerContext, g: GuestState, hosts: readonly Unfenced[], now: Now): void {
  const claim = ownedClaim(g);
  if (claim === undefined) return;
  const dropped = claim.run.unfenced.filter(({ host }) => hosts.every((kept) => kept.host !== host));
  addFencedOwners(g, dropped);
  setClaim(context, g, { is: "owned", claim: { ...claim, run: { ...claim.run, unfenced: hosts } } });
  refreshAt(g, now.bootMs);
  context.wakeGuest(g, now.bootMs);
}

/** Withdraws the confirmation for an incarnation that has turned out to be alive. */
export function withdrawConfirmation(
  { here, pins }: Pick<ControllerContext, "here" | "pins">,
  host: HostId,
  inc: number,
): void {
  pins.onAlive(host, inc);
  if ((here.confirmedOff.get(host) ?? 0) >= inc) here.confirmedOff.set(host, inc - 1);
}

/** Records an operator's confirmation that a host is off, so that none of its pending writes can still arrive. */
export function confirmOff({ here }: Pick<ControllerContext, "here">, host: HostId, inc: number): void {
  here.confirmedOff.set(host, Math.max(here.confirmedOff.get(host) ?? 0, inc));
}
