import { formatCount } from "@berth/model";
import type { AgentEvent } from "../../core/events/event-file.ts";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { IncidentItem } from "../items/site-items.ts";
import { isPlanned, type Outage, outages, type TimelineEntry, timelineCodes } from "./outages.ts";

/** Returns the outages in this host's `events` and in those that its peers have shared since `sinceMs`, newest first. */
export function fleetOutages(
  snapshot: AgentSnapshot,
  events: readonly AgentEvent[],
  sinceMs: number,
  limit?: number,
): readonly Outage[] {
  const { voters, profile } = snapshot.claims.config;
  return outages(timelineEntries(snapshot, events, sinceMs), limit, {
    members: snapshot.members.members.map(({ hostId }) => hostId),
    voters: voters.map(({ host }) => host),
    fenceMs: profile.fenceMs,
  });
}

function timelineEntries(
  { self, journals }: AgentSnapshot,
  events: readonly AgentEvent[],
  sinceMs: number,
): readonly TimelineEntry[] {
  const entries: TimelineEntry[] = [];
  // Copy the fields explicitly: spreading 15,000 events of many shapes takes longer than the rest of the status page.
  const add = (
    { id = 0, level, code, guest, host, text, epoch, command }: Omit<TimelineEntry, "by" | "ms">,
    by: string,
    ms: number,
  ) => {
    entries.push({ id, level, code, guest, host, text, epoch, command, by, ms });
  };
  for (const event of events) if (timelineCodes.has(event.code)) add(event, self, Date.parse(event.at));
  for (const [by, shared] of journals ?? [])
    for (const event of shared) if (event.atMs >= sinceMs && timelineCodes.has(event.code)) add(event, by, event.atMs);
  return entries;
}

/** A peer that was away for a moment, as during a restart of its agent, is no incident unless more came of it. */
export function isIncident({ entries }: Pick<Outage, "entries">): boolean {
  const hasReturned = (down: TimelineEntry) =>
    entries.some(({ code, host, ms }) => code === "PEER_UP" && host === down.host && ms >= down.ms);
  return entries.some(
    (entry) =>
      entry.code === "HOST_FENCED" || (entry.level !== "info" && !(entry.code === "PEER_DOWN" && hasReturned(entry))),
  );
}

export function incidentItem({ cause, main, startMs, endMs, moved, steps }: Outage): IncidentItem {
  const time = (ms: number) => new Date(ms).toISOString();
  return {
    title:
      moved === 0
        ? main
        : `${main}; ${formatCount(moved, "guest")} ${isPlanned({ cause }) ? "moved" : "started again"}`,
    cause,
    start: time(startMs),
    end: time(endMs),
    guests_moved: moved,
    steps: steps.map(({ ms, level, text }) => ({ at: time(ms), level, text })),
  };
}
