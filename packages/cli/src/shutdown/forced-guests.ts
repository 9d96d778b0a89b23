import { setTimeout as delay } from "node:timers/promises";
import type { AgentClient } from "@berth/agent/api/client";
import { reasonOf } from "@berth/runtime/agent-error";
import type { Session } from "../core/session.ts";

/** Peers send their events every second, so the last ones arrive after the shutdown is complete. */
const peerEventsMs = 2_000;
const pollMs = 250;

/** Warns of those of `guests` that were destroyed since this wall-clock time. Returns them, or null if that is unknown. */
export async function reportForcedGuests(
  client: AgentClient,
  guests: readonly string[],
  sinceMs: number,
  session: Session,
): Promise<readonly string[] | null> {
  const forced = await forcedGuests(client, guests, sinceMs).catch((error: unknown) => {
    session.note(`warning: it is unknown whether a guest was powered off by force: ${reasonOf(error)}`, "yellow");
    return null;
  });
  if (forced?.length)
    session.note(`warning: powered off by force, without a clean shutdown: ${forced.join(", ")}.`, "yellow");
  return forced;
}

async function forcedGuests(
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
