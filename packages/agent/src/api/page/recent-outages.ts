import type { AgentEvent } from "../../core/events/event-file.ts";
import type { AgentSnapshot } from "../../status/agent-snapshot.ts";
import { fleetOutages } from "../../status/incidents/incidents.ts";
import { type Outage, timelineCodes } from "../../status/incidents/outages.ts";

const shownMax = 8;

/** An open page refreshes every few seconds, and most refreshes have the same day of up to 15,000 events. */
export class RecentOutages {
  /** The events are immutable, so they are compared by reference. */
  #known: { readonly events: readonly object[]; readonly outages: readonly Outage[] } | undefined;

  /** Returns the newest outages first. @param own this host's events since `sinceMs` */
  of(snapshot: AgentSnapshot, own: readonly AgentEvent[], sinceMs: number): readonly Outage[] {
    const events: object[] = own.filter(({ code }) => timelineCodes.has(code));
    for (const shared of snapshot.journals?.values() ?? [])
      for (const event of shared) if (event.atMs >= sinceMs) events.push(event);
    const known = this.#known;
    if (known?.events.length === events.length && known.events.every((event, index) => event === events[index]))
      return known.outages;
    this.#known = { events, outages: fleetOutages(snapshot, own, sinceMs, shownMax) };
    return this.#known.outages;
  }
}
