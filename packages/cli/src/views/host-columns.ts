import { formatDuration } from "@berth/model";
import type { HostRow } from "../lists/host-view.ts";
import type { Column } from "../output/table.ts";

/** `absent` means that the resource was not found, `unknown` that the hypervisor was unreachable. */
export function stateOf<Observed>(row: HostRow<Observed>, seen: (observed: Observed) => string): string {
  if (row.observed !== undefined) return seen(row.observed);
  return row.unknown === undefined ? "absent" : "unknown";
}

export function promisedCell(row: HostRow<unknown>): string {
  return row.promise?.state ?? "-";
}

export function yesNo(value: boolean | undefined): string {
  if (value === undefined) return "-";
  return value ? "yes" : "no";
}

export const ageColumn: Column<HostRow<unknown>> = { title: "AGE", cell: (row) => formatDuration(row.ageSeconds) };

export const uriColumn: Column<HostRow<unknown>> = { title: "URI", cell: (row) => row.uri ?? "-", wide: true };

export function commonJson(row: HostRow<unknown>): object {
  return {
    promised: row.promise?.state ?? null,
    uri: row.uri ?? null,
    ...(row.unknown === undefined ? {} : { unknown_because: row.unknown }),
    seen_at: row.seenAt,
    age_seconds: row.ageSeconds,
  };
}
