import { setTimeout as delay } from "node:timers/promises";
import type { AgentClient } from "@berth/agent/api/client";

/** Peers send their events every second, so the last ones arrive after the shutdown is complete. */
const peerEventsMs = 2_000;
const pollMs = 250;

/** Returns those of `guests` that their hosts have destroyed since this wall-clock time. */
export async function forcedGuests(
  client: AgentClient,
  guests: readonly string[],
  sinceMs: number,
): Promise<readonly string[]> {
  const endMs = performance.now() + peerEventsMs;
  const [forced, open] = [new Set<string>(), new Set(guests)];
  while (open.size > 0) {
    const isLast = performance.now() >= endMs;
    const { items: own } = await client.events({ since: new Date(sinceMs).toISOString() });
    const { journals } = await client.snapshot();
    const ofPeers = [...(journals?.values() ?? [])].flat().filter(({ atMs }) => atMs >= sinceMs);
    for (const { code, guest = "" } of [...own, ...ofPeers]) {
      if (code === "GUEST_DESTROYED") forced.add(guest);
      if (code === "GUEST_DESTROYED" || code === "GUEST_STOPPED") open.delete(guest);
    }
    if (isLast || open.size === 0) break;
    await delay(pollMs);
  }
  return guests.filter((guest) => forced.has(guest));
}
