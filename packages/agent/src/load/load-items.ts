/** Joins the hosts' reports into the items of `berth top`. */
import type { GuestId, HostId } from "@berth/claims";
import { type Envelope, envelope, type Unreachable } from "../status/items/envelope.ts";
import type { UsageReport } from "./load-calls.ts";
import { combineUsage, type Usage } from "./load-history.ts";

export interface HostLoadItem extends Usage {
  readonly name: HostId;
  /** Null, like the figures of use, if the host has not reported. */
  readonly cpus: number | null;
  readonly memory_bytes: number | null;
  /** How many guests were active at the last sample. */
  readonly guests: number | null;
}

/** A guest that has moved has the figures of all its hosts together. */
export interface GuestLoadItem extends Usage {
  readonly name: GuestId;
  /** Where the guest was active last. */
  readonly host: HostId;
}

/** `items` has the guests that were active in the period, the busiest first. */
export interface LoadList extends Envelope<GuestLoadItem> {
  readonly period_seconds: number;
  readonly hosts: readonly HostLoadItem[];
}

/** What the hosts with a hypervisor have answered to one call. */
export interface Reports<Report> {
  readonly byHost: ReadonlyMap<HostId, Report>;
  readonly missing: readonly Unreachable[];
}

/** For each guest, the hosts' entries about it, the newest first. */
export function entriesByGuest({ byHost }: Reports<UsageReport>) {
  const entries = [...byHost].flatMap(([host, { guests }]) => guests.map((entry) => ({ host, ...entry })));
  return Map.groupBy(
    entries.sort((a, b) => a.ageMinutes - b.ageMinutes),
    ({ guest }) => guest,
  );
}

export function loadList(self: HostId, minutes: number, reports: Reports<UsageReport>): LoadList {
  const hosts: HostLoadItem[] = [
    ...[...reports.byHost].map(([name, { cpus, memoryBytes, host, guests }]) => {
      const active = guests.filter(({ ageMinutes }) => ageMinutes === 0);
      return { name, cpus, memory_bytes: memoryBytes, guests: active.length, ...host };
    }),
    ...reports.missing.map(({ host: name }) => ({
      name,
      cpus: null,
      memory_bytes: null,
      guests: null,
      ...combineUsage([]),
    })),
  ];
  const guests = [...entriesByGuest(reports)].map(([name, entries]) => ({
    name,
    host: entries[0]?.host ?? self,
    ...combineUsage(entries.map(({ usage }) => usage)),
  }));
  hosts.sort((a, b) => (a.name < b.name ? -1 : 1));
  guests.sort((a, b) => (b.cpus_used ?? -1) - (a.cpus_used ?? -1) || (a.name < b.name ? -1 : 1));
  return { ...envelope("LoadList", self, guests, reports.missing), period_seconds: 60 * minutes, hosts };
}
