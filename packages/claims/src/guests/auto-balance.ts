/** `balance: auto`: in a fleet that has been whole and still for a while, the fullest host sends guests away, live or not at all. */
import { balance } from "../placement/balance.ts";
import type { Now } from "../time.ts";
import type { ControllerContext } from "./context.ts";
import { isFresh } from "./copies.ts";
import { buildPlacementSnapshot } from "./placement-input.ts";

/** So long no claim has changed before, and so long after one try comes the next. */
const stillMs = 600_000;
const lookMs = 60_000;

/** Orders this host's moves, if it is time. */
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
    // One sender for each host, which sends it one guest at a time.
    if (g?.claim.is !== "owned" || moves.find((move) => move.to === to)?.from !== self) continue;
    here.balanceMs = now.bootMs + stillMs;
    g.departure = { wish: { to, boots: false } };
    outbox.note({ level: "info", code: "BALANCING", guest, text: `${guest} will move to ${to}: ${why}` });
    context.touch(g);
  }
}
