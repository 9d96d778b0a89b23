/**
 * `balance: auto`: once the fleet has been healthy and steady for a while, the fullest host moves guests away, by live
 * migration only.
 */
import { balance } from "../placement/balance.ts";
import type { Now } from "../time.ts";
import type { ControllerContext } from "./context.ts";
import { isFresh } from "./copies.ts";
import { buildPlacementSnapshot } from "./placement-input.ts";

/** How long no claim must have changed before balancing, and the minimum time between two attempts. */
const stillMs = 600_000;
const lookMs = 60_000;

/** Requests this host's balancing migrations, if they are due. */
export function balanceByItself(context: ControllerContext, now: Now): void {
  const { self, here, all, holds, gathering, outbox, rules } = context;
  if (!here.balances || now.bootMs < Math.max(here.balanceMs, here.startedMs + stillMs)) return;
  here.balanceMs = now.bootMs + lookMs;
  const { hosts, guests } = buildPlacementSnapshot(context, now);
  const open = new Set(hosts.filter(({ closed }) => closed === undefined).map(({ host }) => host));
  const isWhole = open.has(self) && gathering.others.every(({ host }) => open.has(host) && isFresh(context, host, now));
  const isStill = [...all.values()].every(
    (g) => g.promise?.mode === "gossip" || now.bootMs - g.knownSinceMs >= stillMs,
  );
  if (!rules.mayBalance(isWhole && isStill && !holds.holdsAnything && here.moving.size === 0)) return;
  const canGo = (name: string) => {
    const g = all.get(name);
    return g?.promise?.movable === true && g.promise.mode === "quorum" && !g.isImmovable;
  };
  const moves = balance({
    hosts,
    guests: guests.map((guest) => (canGo(guest.guest) ? guest : { ...guest, isPinned: true })),
  });
  for (const { guest, to, why } of moves) {
    const g = all.get(guest);
    // Each destination has a single source, which sends it one guest at a time.
    if (g?.claim.is !== "owned" || moves.find((move) => move.to === to)?.from !== self) continue;
    here.balanceMs = now.bootMs + stillMs;
    g.departure = { wish: { to, boots: false } };
    outbox.note({ level: "info", code: "BALANCING", guest, text: `${guest} will move to ${to}: ${why}` });
    context.touch(g);
  }
}
