import { quantile } from "../support/fleet/run-record.ts";
import type { EpisodeReport } from "./episode.ts";

export function tally(reports: readonly EpisodeReport[], windowsMs: readonly number[] = []): readonly string[] {
  const causes = Map.groupBy(
    reports.flatMap(({ outages }) => outages),
    ({ kind, cause }) => `${kind}: ${cause ?? "WITHOUT A CAUSE"}`,
  );
  const failed = reports.filter(({ problems }) => problems.length > 0).map(({ number }) => number);
  const overlaps = reports.flatMap((report) => report.overlaps);
  const manual = reports.flatMap((report) => report.manualOverlaps);
  const moved = reports.flatMap(({ failoversMs }) => failoversMs);
  const settled = reports.flatMap(({ settledMs }) => settledMs ?? []);
  const moves = (key: keyof EpisodeReport["moves"]) => reports.reduce((sum, report) => sum + report.moves[key], 0);
  return [
    `episodes: ${reports.length}; with problems: ${failed.length}${failed.length === 0 ? "" : ` (${failed.join(", ")})`}`,
    `overlap: ${overlaps.reduce((sum, { ms }) => sum + ms, 0).toFixed(0)} ms in ${overlaps.length} cases`,
    `overlap after a manual resume: ${spread(manual.map(({ ms }) => ms))}`,
    `live migrations: ${moves("begun")} begun, ${moves("completed")} completed`,
    `snapshot or disk move to its record at a majority: ${spread(windowsMs)}`,
    `power cut to executing elsewhere: ${spread(reports.flatMap((r) => r.afterPowerCutMs))}`,
    `interruption of a guest that moved: ${spread(moved)}; the shortest ${moved.length === 0 ? "none" : `${Math.min(...moved).toFixed(0)} ms`}`,
    `pauses of guests that stayed: ${spread(reports.flatMap((r) => r.pausesMs))}`,
    `end of the last fault until every guest has one copy: ${spread(settled)}`,
    "causes of guest pauses and terminations:",
    ...[...causes].map(([cause, { length }]) => `  ${cause}: ${length}`).sort(),
  ];
}

function spread(values: readonly number[]): string {
  if (values.length === 0) return "none";
  const sorted = [...values].sort((a, b) => a - b);
  const at = (share: number) => quantile(sorted, share).toFixed(0);
  return `p50 ${at(0.5)}, p95 ${at(0.95)}, max ${at(1)} ms (${sorted.length})`;
}
