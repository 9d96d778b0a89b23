/** `balance: auto`: once the fleet has been healthy and steady for a while, the fullest host live-migrates guests. */

import type { Now } from "../../base/time.ts";
import { balance } from "../../placement/balance.ts";
import { isFresh } from "../claiming/copies.ts";
import { buildPlacementSnapshot } from "../claiming/placement-input.ts";
import type { ControllerContext } from "../context.ts";
import { requestMove } from "../state/departure.ts";

/** How long no claim must have changed before balancing, and the minimum time between two attempts. */
const steadyMs = 600_000;
const checkIntervalMs = 60_000;

export function autoBalance(context: ControllerContext, now: Now): void {
  const { self, here, all, holds, startupBarrier, outbox, rules } = context;
  if (!here.balances || now.bootMs < Math.max(here.balanceMs, here.startedMs + steadyMs)) return;
  here.balanceMs = now.bootMs + checkIntervalMs;
  const { hosts, guests } = buildPlacementSnapshot(context, now);
  const open = new Set(hosts.filter(({ closed }) => closed === undefined).map(({ host }) => host));
  const isHealthy =
    open.has(self) && startupBarrier.others.every(({ host }) => open.has(host) && isFresh(context, host, now));
  const isSteady = [...all.values()].every(
    (g) => g.promise?.mode === "gossip" || now.bootMs - g.knownSinceMs >= steadyMs,
  );
  if (!rules.mayBalance(isHealthy && isSteady && !holds.holdsAnything && here.moving.size === 0)) return;
  const canMigrate = (name: string) => {
    const g = all.get(name);
    return g?.promise?.movable === true && g.promise.mode === "quorum" && !g.isImmovable;
  };
  const moves = balance({
    hosts,
    guests: guests.map((guest) => (canMigrate(guest.guest) ? guest : { ...guest, isPinned: true })),
  });
  for (const { guest, to, why } of moves) {
    const g = all.get(guest);
    // Each destination has a single source, which sends it one guest at a time.
    if (g?.claim.is !== "owned" || moves.find((move) => move.to === to)?.from !== self) continue;
    here.balanceMs = now.bootMs + steadyMs;
    requestMove(g, to, false);
    outbox.log({ level: "info", code: "BALANCING", guest, text: `${guest} will move to ${to}: ${why}` });
    context.touch(g);
  }
}
