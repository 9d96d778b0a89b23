import { isMet, type Target } from "./figures.ts";
import { markdown } from "./markdown.ts";

/** Figures of the same group are compared in one table. */
export type FigureGroup = "failover" | "release" | "start" | "isolated" | "claim" | "duplicate" | "scale";

export interface FleetFigure {
  readonly group: FigureGroup;
  readonly program: string;
  readonly ms: readonly number[];
}

const titles: Readonly<Record<FigureGroup, string>> = {
  failover: "power cut to failover",
  release: "power cut to failover, alternating with the last release",
  start: "start of one such guest, without Berth",
  isolated: "owner partitioned from its peers, not from the storage",
  claim: "durable at a majority",
  duplicate: "heal to one copy",
  scale: "scale",
};

export function renderFleetFigures(figures: readonly FleetFigure[]): string {
  const groups = (Object.keys(titles) as FigureGroup[]).map((group) => {
    const rows = figures
      .filter((figure) => figure.group === group && figure.ms.length > 0)
      .sort((a, b) => median(a.ms) - median(b.ms))
      .map(({ program, ms }) => {
        const name = program.startsWith("berth") ? `**${program}**` : program;
        const range = `${duration(Math.min(...ms))} to ${duration(Math.max(...ms))}`;
        return [name, duration(median(ms)), range, String(ms.length)];
      });
    return rows.length === 0 ? "" : markdown([titles[group], "median", "min to max", "runs"], rows);
  });
  return groups.filter((table) => table !== "").join("\n");
}

export function renderFleetTargets(targets: readonly Target[]): string {
  const rows = targets.map((target) => {
    const { what, limit, seen, unit } = target;
    return [what, `${limit} ${unit}`, `${seen.toFixed(seen >= 100 ? 0 : 2)} ${unit}`, isMet(target) ? "yes" : "NO"];
  });
  return rows.length === 0 ? "" : markdown(["target", "limit", "seen", "met"], rows);
}

export function rangeOf(ms: readonly number[]): string {
  const runs = ms.length === 1 ? "1 run" : `${ms.length} runs`;
  return `${duration(median(ms))} (${duration(Math.min(...ms))} to ${duration(Math.max(...ms))}, ${runs})`;
}

export function median(ms: readonly number[]): number {
  return [...ms].sort((a, b) => a - b)[Math.floor(ms.length / 2)] ?? Number.NaN;
}

function duration(ms: number): string {
  if (!Number.isFinite(ms)) return "-";
  return ms < 1000 ? `${ms.toFixed(ms < 100 ? 1 : 0)} ms` : `${(ms / 1000).toFixed(2)} s`;
}
