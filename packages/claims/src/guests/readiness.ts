/** Which hosts cannot start a guest, as each host's agent has found. A host that reports nothing counts as ready. */
import type { HostEvent } from "../events.ts";
import type { GuestId, HostId } from "../words.ts";
import type { GuestParts } from "./parts.ts";

export function onReadiness(parts: GuestParts, { host, obstacles }: Extract<HostEvent, { kind: "readiness" }>): void {
  const before = parts.here.obstacles.get(host) ?? new Map<GuestId, string>();
  const after = new Map(obstacles.map(({ guest, why }) => [guest, why]));
  if (after.size === 0) parts.here.obstacles.delete(host);
  else parts.here.obstacles.set(host, after);
  for (const guest of new Set([...before.keys(), ...after.keys()])) {
    const g = before.get(guest) === after.get(guest) ? undefined : parts.all.get(guest);
    if (g === undefined) continue;
    // A plan that found no host, or chose one that is not ready, is made again at once.
    const planned = g.vacancy?.planned?.host;
    if (g.vacancy !== undefined && (planned === null || (planned === host && after.has(guest))))
      g.vacancy.planned = undefined;
    parts.touch(g);
  }
}

/** Why `host` cannot start the guest; undefined where it can. */
export function obstacleOn({ here }: GuestParts, host: HostId, guest: GuestId): string | undefined {
  return here.obstacles.get(host)?.get(guest);
}

/** The same for all hosts; undefined where none has an obstacle. */
export function obstaclesOf({ here }: GuestParts, guest: GuestId): Record<HostId, string> | undefined {
  let found: Record<HostId, string> | undefined;
  for (const [host, byGuest] of here.obstacles) {
    const why = byGuest.get(guest);
    if (why === undefined) continue;
    found ??= {};
    found[host] = why;
  }
  return found;
}
