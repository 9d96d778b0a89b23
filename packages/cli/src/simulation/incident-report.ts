/** Reports the effects of each injected fault and their delays, from the hypervisors' execution logs. */

import type { OverlapStatus, TimelineEntry } from "@berth/sandbox/simulation-status";
import type { Painter } from "../output/color.ts";
import { type Column, renderTable } from "../output/table.ts";

export interface IncidentRow {
  readonly cause: string;
  readonly host: string;
  readonly effect: string;
  readonly afterMs: number;
}

/** Pairs each effect with the latest preceding cause. Effects before the first cause are omitted. */
export function incidentRows(timeline: readonly TimelineEntry[]): readonly IncidentRow[] {
  const rows: IncidentRow[] = [];
  let cause: TimelineEntry | undefined;
  for (const line of timeline) {
    if (line.weight === "cause") cause = line;
    if (line.weight !== "effect" || cause === undefined) continue;
    rows.push({ cause: cause.text, host: line.who, effect: line.text, afterMs: line.atMs - cause.atMs });
  }
  return rows;
}

export function renderIncidents(timeline: readonly TimelineEntry[], overlap: OverlapStatus, paint: Painter): string {
  const rows = incidentRows(timeline).map((row, index, all) => ({
    ...row,
    cause: row.cause === all[index - 1]?.cause ? "" : row.cause,
  }));
  const columns: readonly Column<IncidentRow>[] = [
    { title: "EVENT", cell: ({ cause }) => cause },
    { title: "HOST", cell: ({ host }) => host },
    { title: "RESULT", cell: ({ effect }) => effect },
    { title: "AFTER", cell: ({ afterMs }) => `${(afterMs / 1000).toFixed(2)} s` },
  ];
  const table = renderTable(columns, rows, { wide: false, headers: true, paint });
  const worst = overlap.worst === undefined ? "" : ` (${overlap.worst.guest} on ${overlap.worst.hosts.join(" and ")})`;
  const verdict = `Time on two hosts at once: ${Math.ceil(overlap.totalMs)} ms${worst}, over ${overlap.intervals} guest runs.`;
  return `${table}${paint(overlap.totalMs === 0 ? "green" : "red", verdict)}\n`;
}
