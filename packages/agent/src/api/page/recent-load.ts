import type { GuestId, HostId } from "@berth/claims";
import { settledWithin } from "@berth/runtime/process/settled-within";
import type { FleetLoad } from "../../load/fleet-load.ts";
import { mapSeries, minutesPerDay, type Series } from "../../load/load-history.ts";
import type { GuestLoadItem, HostLoadItem } from "../../load/load-items.ts";
import type { AgentSnapshot } from "../../status/agent-snapshot.ts";

/** The periods that the graphs can cover, by the value of the query's parameter `graphs`. */
export const graphPeriods = { hour: 60, day: minutesPerDay } as const;
export type GraphPeriod = keyof typeof graphPeriods;

export interface PageLoad {
  readonly period: GraphPeriod;
  /** The last minute of the hosts that have reported, and of their guests. */
  readonly hosts: ReadonlyMap<HostId, HostLoadItem>;
  readonly guests: ReadonlyMap<GuestId, GuestLoadItem>;
  /** The period of those hosts, and of the guests that are shown. */
  readonly hostSeries: ReadonlyMap<HostId, Series>;
  readonly guestSeries: ReadonlyMap<GuestId, Series>;
}

export const noLoad: PageLoad = {
  period: "hour",
  hosts: new Map(),
  guests: new Map(),
  hostSeries: new Map(),
  guestSeries: new Map(),
};

const maxAgeMs = 15_000;
/** An earlier answer stands in for a late one for this long. */
const keptMs = 60_000;

interface Graphs {
  askedMs: number;
  hosts: PageLoad["hostSeries"];
  readonly guests: Map<GuestId, { readonly askedMs: number; series?: Series | undefined }>;
}

/** Caches the load, because anybody may request the page, and its requests must not multiply the work of other hosts. */
export class RecentLoad {
  readonly #load: Pick<FleetLoad, "list" | "series">;
  readonly #graphs = new Map<GraphPeriod, Graphs>();
  readonly #pending = new Set<Promise<void>>();
  #latest: Pick<PageLoad, "hosts" | "guests"> = noLoad;
  #askedMs = Number.NEGATIVE_INFINITY;

  constructor(load: Pick<FleetLoad, "list" | "series">) {
    this.#load = load;
  }

  async of(snapshot: AgentSnapshot, period: GraphPeriod, shown: readonly GuestId[], waitMs: number): Promise<PageLoad> {
    const nowMs = performance.now();
    const known = this.#graphs.get(period);
    const graphs: Graphs =
      known && nowMs - known.askedMs < keptMs
        ? known
        : { askedMs: Number.NEGATIVE_INFINITY, hosts: new Map(), guests: new Map() };
    this.#graphs.set(period, graphs);
    for (const [guest, { askedMs }] of graphs.guests) if (nowMs - askedMs >= keptMs) graphs.guests.delete(guest);
    const isDue = (askedMs = Number.NEGATIVE_INFINITY) => nowMs - askedMs >= maxAgeMs;
    const due = shown.filter((guest) => isDue(graphs.guests.get(guest)?.askedMs));
    if (isDue(this.#askedMs)) this.#track(this.#askLatest(snapshot, nowMs));
    if (due.length > 0 || isDue(graphs.askedMs)) this.#track(this.#askSeries(snapshot, period, graphs, due, nowMs));
    await settledWithin(waitMs, ...this.#pending);
    const guestSeries = shown.flatMap((guest) => {
      const series = graphs.guests.get(guest)?.series;
      return series === undefined ? [] : [[guest, series] as const];
    });
    return { ...this.#latest, period, hostSeries: graphs.hosts, guestSeries: new Map(guestSeries) };
  }

  #track(request: Promise<void>): void {
    const tracked = request.finally(() => this.#pending.delete(tracked));
    this.#pending.add(tracked);
  }

  async #askLatest(snapshot: AgentSnapshot, nowMs: number): Promise<void> {
    if (nowMs - this.#askedMs >= keptMs) this.#latest = noLoad;
    this.#askedMs = nowMs;
    const { hosts, items } = await this.#load.list(snapshot, 1);
    this.#latest = {
      hosts: new Map(hosts.flatMap((host) => (host.cpus === null ? [] : [[host.name, host] as const]))),
      guests: new Map(items.map((guest) => [guest.name, guest])),
    };
  }

  async #askSeries(snapshot: AgentSnapshot, period: GraphPeriod, graphs: Graphs, due: GuestId[], nowMs: number) {
    graphs.askedMs = nowMs;
    for (const guest of due) graphs.guests.set(guest, { ...graphs.guests.get(guest), askedMs: nowMs });
    const { byHost } = await this.#load.series(snapshot, graphPeriods[period], due);
    graphs.hosts = new Map([...byHost].map(([host, report]) => [host, report.host]));
    const parts = Map.groupBy(
      [...byHost.values()].flatMap(({ guests }) => guests),
      ({ guest }) => guest,
    );
    for (const guest of due)
      graphs.guests.set(guest, { askedMs: nowMs, series: joined(parts.get(guest)?.map(({ series }) => series) ?? []) });
  }
}

/** Each host has the part of a guest's series for which the guest was there. */
function joined([first, ...others]: readonly Series[]): Series | undefined {
  return (
    first &&
    mapSeries((field) =>
      first[field].map((point, at) => others.reduce((found, other) => found ?? other[field][at] ?? null, point)),
    )
  );
}
