/** The committed table of measurements, from which test files are scheduled. Unit tests always run, and have no rows. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { checkout } from "./checkout.ts";

export interface Measurement {
  readonly seconds: number;
  readonly cpuSeconds: number | undefined;
  /** The commit of the last pass. Without one, the rotation stopped the file after `seconds`. */
  readonly commit: string | undefined;
}

export type Durations = ReadonlyMap<string, Measurement>;

export const durationsPath = "test/durations.tsv";
export const committedTable = join(checkout, durationsPath);

export function readDurations(table = committedTable): Durations {
  const lines = existsSync(table) ? readFileSync(table, "utf8").trimEnd().split("\n").slice(1) : [];
  return new Map(
    lines.map((line, index) => {
      const [, path, seconds, cpu, commit] = /^(\S+)\t(\d+)\t(?:(\d+)|-)\t(?:(\w+)|-)$/.exec(line) ?? [];
      if (path === undefined) throw new Error(`${table}:${index + 2} is malformed. Delete the line.`);
      return [path, { seconds: Number(seconds), cpuSeconds: cpu === undefined ? undefined : Number(cpu), commit }];
    }),
  );
}

/** Adds or replaces rows, and drops those of deleted files. */
export function updateDurations(measured: Durations, table = committedTable): void {
  const rows = [...new Map([...readDurations(table), ...measured])]
    .filter(([path]) => existsSync(join(checkout, path)))
    .map(([path, { seconds, cpuSeconds, commit }]) => `${path}\t${seconds}\t${cpuSeconds ?? "-"}\t${commit ?? "-"}\n`);
  writeFileSync(table, `file\tseconds\tCPU seconds\tlast pass\n${rows.sort().join("")}`);
}
