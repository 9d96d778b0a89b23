import type { AgentClient } from "@berth/agent/api/client";
import type { GuestDetails } from "@berth/agent/guests/guest-calls";
import type { DetailsItem } from "@berth/agent/operations/fleet-details";
import type { GuestItem } from "@berth/agent/status/items/status-items";
import { detailRows } from "@berth/agent/status/views/details-text";
import { formatBytes, formatDuration } from "@berth/model";
import type { ListView } from "../output/list-view.ts";
import { printable } from "../output/printable.ts";
import { fleetGuestView } from "./fleet-views.ts";

/** Returns none if the agent refuses, because the rest of the output is still worth showing. */
export async function fetchDetails(client: AgentClient, guest?: string): Promise<readonly DetailsItem[]> {
  return (await client.details(guest).catch(() => undefined))?.items ?? [];
}

export function detailsScreen(details: DetailsItem | undefined): string {
  const rows = details === undefined ? [] : detailRows(details);
  const width = Math.max(0, ...rows.map(([label]) => label.length)) + 2;
  return rows.map(([label, text]) => `${printable(`${label}:`.padEnd(width) + text)}\n`).join("");
}

const known = <Value>(value: Value | undefined, format: (value: Value) => string) =>
  value === undefined ? "-" : format(value);

const cells: Readonly<Record<string, (details: GuestDetails) => string>> = {
  CPUS: ({ vcpus }) => String(vcpus),
  BUSY: ({ cpu_percent }) => known(cpu_percent, (percent) => `${percent}%`),
  MEMORY: ({ memory_bytes }) => formatBytes(memory_bytes),
  USED: ({ memory_used_bytes }) => known(memory_used_bytes, formatBytes),
  UPTIME: ({ uptime_seconds }) => known(uptime_seconds, formatDuration),
  DISKS: ({ disks }) =>
    disks
      .flatMap(({ writable, size_bytes, target }) => (writable ? (size_bytes ? formatBytes(size_bytes) : target) : []))
      .join(",") || "-",
  NICS: ({ nics }) => nics.map(({ source, type }) => source || type).join(",") || "-",
};

/** The columns are added at the end, so that the others keep their places. */
export function detailedGuestView(all: readonly DetailsItem[]): ListView<GuestItem> {
  const byName = new Map(all.map((item) => [item.name, item]));
  const detailsOf = ({ name, host }: GuestItem) => {
    const item = byName.get(name);
    return host === null || item?.host === host ? item : undefined;
  };
  const columns = Object.entries(cells).map(([title, cell]) => ({
    title,
    cell: (guest: GuestItem) => known(detailsOf(guest), (item) => ("unknown" in item ? "-" : cell(item))),
  }));
  return {
    ...fleetGuestView,
    columns: [...fleetGuestView.columns, ...columns],
    json: (guest) => ({ ...guest, details: detailsOf(guest) ?? null }),
  };
}
