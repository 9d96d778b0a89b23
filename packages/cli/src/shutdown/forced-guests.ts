import type { AgentClient } from "@berth/agent/api/client";
import { reasonOf } from "@berth/runtime/agent-error";
import type { Session } from "../core/session.ts";
import { type Progress, uninterrupted, waitUntil } from "../waiting/wait.ts";

/** Peers send their events every second, so the last ones arrive after the shutdown is complete. */
const peerEvents = { what: "the delivery of events", timeoutSeconds: 2, periodMs: 250 };

/**
 * Warns of those of `guests` that were destroyed since this wall-clock time. Returns them, or null if that is unknown.
 * @param offSeconds how long the guests are known to have been off, which counts toward the wait for their events
 */
export async function reportForcedGuests(
  client: AgentClient,
  guests: readonly string[],
  sinceMs: number,
  session: Session,
  offSeconds = 0,
): Promise<readonly string[] | null> {
  const forced = await forcedGuests(client, guests, sinceMs, session, offSeconds).catch((error: unknown) => {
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
  session: Session,
  offSeconds: number,
): Promise<readonly string[]> {
  if (guests.length === 0) return [];
  const [forced, open] = [new Set<string>(), new Set(guests)];
  const poll = async (): Promise<Progress> => {
    const events = await eventsOf(guests, sinceMs, client);
    for (const { code, guest = "" } of events) {
      if (code === "GUEST_DESTROYED") forced.add(guest);
      if (code === "GUEST_DESTROYED" || code === "GUEST_STOPPED") open.delete(guest);
    }
    return open.size === 0 ? { done: true } : { done: false, left: "events are missing", note: null };
  };
  const timeoutSeconds = peerEvents.timeoutSeconds - offSeconds;
  await waitUntil({ ...peerEvents, timeoutSeconds, poll, mayTimeOut: true, signal: uninterrupted }, session);
  return guests.filter((guest) => forced.has(guest));
}

/** The API lists the peers' events for one guest only. The snapshot has all, but the help desk may not read it. */
async function eventsOf([guest, another]: readonly string[], sinceMs: number, client: AgentClient) {
  const since = new Date(sinceMs).toISOString();
  if (guest !== undefined && another === undefined) return (await client.events({ since, guest })).items;
  const { items: own } = await client.events({ since });
  const { journals } = await client.snapshot();
  return [...own, ...[...(journals?.values() ?? [])].flat().filter(({ atMs }) => atMs >= sinceMs)];
}
