import * as z from "zod";
import type { AgentEvent } from "../core/events/event-file.ts";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import type { EventItem } from "../status/items/status-items.ts";

export const eventsQuery = z
  .strictObject({
    since_id: z.coerce.number().int().min(0).optional(),
    since: z.iso.datetime({ offset: true }).optional(),
    guest: z.string().min(1).max(256).optional(),
    follow: z.enum(["0", "1"]).optional(),
  })
  .transform(({ since_id = 0, since, guest, follow }) => ({
    sinceId: since_id,
    sinceMs: since === undefined ? undefined : Date.parse(since),
    guest,
    follow: follow === "1",
  }));

export type EventsQuery = z.infer<typeof eventsQuery>;

/** The event log has already applied `sinceMs`. */
export function matchesQuery({ guest, id }: AgentEvent, query: EventsQuery): boolean {
  return id > query.sinceId && (query.guest === undefined || guest === query.guest);
}

/** A guest's history is spread over the hosts that ran it. A client that pages by id gets only this host's events. */
export function withPeerEvents(
  own: readonly EventItem[],
  { guest, sinceId, sinceMs = 0 }: EventsQuery,
  { journals = new Map() }: AgentSnapshot,
): readonly EventItem[] {
  if (guest === undefined || sinceId > 0) return own;
  const others = [...journals].flatMap(([said_by, events]) =>
    events.flatMap(({ atMs, ...event }): EventItem[] => {
      if (event.guest !== guest || atMs < sinceMs) return [];
      return [{ ...event, life: 0, at: new Date(atMs).toISOString(), said_by }];
    }),
  );
  if (others.length === 0) return own;
  return [...own, ...others].sort((a, b) => (a.at < b.at ? -1 : a.at > b.at ? 1 : 0));
}
