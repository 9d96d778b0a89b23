import type { MeasuredGuest, MeasuredHost, MeasuredLoad } from "@berth/claims";
import type { SeriesReport, UsageReport } from "./load-calls.ts";
import { entriesByGuest, type Reports } from "./load-items.ts";

interface HostReports {
  /** Both cover the time for which a host must have been busy. */
  readonly series: Reports<SeriesReport>;
  readonly recent: Reports<UsageReport>;
  /** Covers the time for which a guest stays after a move. */
  readonly rest: Reports<UsageReport>;
}

/** Turns the hosts' reports into the input of balancing. A host that has missed one of the calls is left out. */
export function measuredLoad({ series, recent, rest }: HostReports): MeasuredLoad {
  const hosts = [...recent.byHost].flatMap(([host, { cpus }]): [string, MeasuredHost][] => {
    const used = series.byHost.get(host)?.host.cpus_used;
    return used === undefined || !rest.byHost.has(host) ? [] : [[host, { cpus, used }]];
  });
  const hostsOf = entriesByGuest(rest);
  const guests = [...entriesByGuest(recent)].flatMap(([guest, entries]): [string, MeasuredGuest][] => {
    // A guest's first minute on a host has no CPU time yet.
    const newest = entries.find(({ usage }) => usage.cpus_used !== null);
    const hasMoved = (hostsOf.get(guest)?.length ?? 0) > 1;
    return newest ? [[guest, { host: newest.host, used: newest.usage.cpus_used ?? 0, hasMoved }]] : [];
  });
  return { hosts: new Map(hosts), guests: new Map(guests) };
}
