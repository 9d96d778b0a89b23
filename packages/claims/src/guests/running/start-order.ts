/**
 * Start order: a guest with dependencies is claimed immediately, and started once they are up or have timed out. Only
 * starts wait.
 *
 * An owner advertises a guest's boot stage. A stale advert only delays a start.
 */

import type { Now } from "../../base/time.ts";
import type { GuestId, PromisedGuest } from "../../base/types.ts";
import { decodeGuestAdvert } from "../../formats/guest-adverts.ts";
import type { ControllerContext } from "../context.ts";
import {
  endStartWait,
  ensureStartWait,
  enterStage,
  expireStartWait,
  extendStartWait,
  noteDependencyBooting,
} from "../state/dependencies.ts";
import { setPhase } from "../state/phase.ts";
import { noteUp } from "../state/runs.ts";
import { type GuestState, isUnknown } from "../state.ts";

const pollMs = 250;

export function awaitsDependencies(
  context: ControllerContext,
  g: GuestState,
  { after = [] }: PromisedGuest,
  now: Now,
): boolean {
  const stages = after
    .map((guest) => ({ guest, stage: stageOf(context, guest) }))
    .filter(({ stage }) => stage !== "up");
  if (stages.length === 0) return false;
  const wait = ensureStartWait(g, now);
  if (wait.isOver) return false;
  for (const { guest, stage } of stages) {
    // After a power cut, the dependency may be left to a host that is still booting.
    const owner = context.all.get(guest)?.known?.owner;
    if (owner && now.bootMs < context.startupBarrier.reservedUntilMs(owner)) extendStartWait(wait, now);
    // The timeout restarts once when a dependency begins to run. One that is itself waiting has its own timeout.
    if (wait.begun.has(guest) || stage === "off") continue;
    if (stage === "booting") noteDependencyBooting(wait, guest, now);
    else if (context.all.get(guest)?.promise?.after !== undefined) extendStartWait(wait, now);
  }
  const names = stages.map(({ guest }) => guest).join(", ");
  if (!context.rules.startWaits(now.bootMs - wait.sinceMs)) {
    expireStartWait(wait);
    const text = `${g.guest} starts without ${names}: still not up after 2 min`;
    context.outbox.log({ level: "warning", code: "STARTED_WITHOUT", guest: g.guest, text });
    return false;
  }
  setPhase(g, "starting", `waiting for ${names} to be up (depends_on)`);
  context.wakeGuest(g, now.bootMs + pollMs);
  return true;
}

function stageOf(
  { self, all, gossip, holder, membership }: ControllerContext,
  guest: GuestId,
): "off" | "waits" | "booting" | "up" {
  const g = all.get(guest);
  if (g?.promise?.wanted !== "running") return "up";
  for (const [host, advert] of gossip.store.guest(guest)) {
    const { state, stage, inc, owner, epoch } = decodeGuestAdvert(advert);
    // A dead host's last advert shows "running" forever.
    const isGone = host !== self && Number.isFinite(holder.late.fenceableFromMs(membership.voterIds, host, inc));
    if (isGone || (owner !== null && owner !== host) || epoch < (g.known?.epoch ?? 0)) continue;
    if (stage === "waits") return stage;
    if (state === "running") return stage ?? "up";
  }
  return "off";
}

/** Updates the advertised boot stage of an owned guest. Called after each evaluation. */
export function noteStage(context: ControllerContext, g: GuestState, now: Now): void {
  const { runs, observed, promise } = g;
  const up = promise?.up ?? 0;
  if (observed?.state === "running" && !isUnknown(g)) {
    endStartWait(g);
    const upMs = up === "agent" ? Number.POSITIVE_INFINITY : (runs.sinceMs ?? now.bootMs) + up;
    if (!runs.isUp && context.rules.isUp(up === "agent" ? observed.agentUp === true : now.bootMs >= upMs)) noteUp(runs);
    if (!runs.isUp) context.wakeGuest(g, upMs);
  }
  const stage =
    g.startWait?.isOver === false && observed === undefined ? "waits" : up !== 0 && !runs.isUp ? "booting" : undefined;
  if (stage !== g.stage) context.advertChanged(g);
  enterStage(g, stage);
}
