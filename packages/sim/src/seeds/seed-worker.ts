import { parentPort, workerData } from "node:worker_threads";
import type { DataFigures } from "../oracle/data.ts";
import type { Violation } from "../oracle/violation.ts";
import { generateFleet } from "./generate-fleet.ts";
import type { GeneratorOptions } from "./generator-options.ts";
import { runFleet } from "./run-fleet.ts";

export interface SeedTotals {
  ran: number;
  virtualMs: number;
  events: number;
  takeovers: number;
  readonly failures: { readonly seed: number; readonly violation: Violation }[];
  readonly data: DataFigures;
  /** How often each cause explained a pause or termination. */
  readonly causes: Record<string, number>;
}

export function emptyTotals(): SeedTotals {
  const data = { windowsMs: [], staleInWindow: 0 };
  return { ran: 0, virtualMs: 0, events: 0, takeovers: 0, failures: [], data, causes: {} };
}

export function addTotals(totals: SeedTotals, more: Readonly<SeedTotals>): void {
  for (const key of ["ran", "virtualMs", "events", "takeovers"] as const) totals[key] += more[key];
  totals.failures.push(...more.failures);
  totals.data.windowsMs.push(...more.data.windowsMs);
  totals.data.staleInWindow += more.data.staleInWindow;
  for (const [cause, count] of Object.entries(more.causes)) totals.causes[cause] = (totals.causes[cause] ?? 0) + count;
}

export function totalsOf(seed: number, draw: GeneratorOptions): SeedTotals {
  try {
    const { violation, ...result } = runFleet(generateFleet(seed, draw));
    return { ...result, ran: 1, failures: violation === undefined ? [] : [{ seed, violation }] };
  } catch (error) {
    const violation = { code: "CORE_THREW", atMs: 0, text: `the simulator threw: ${String(error)}` } as const;
    return { ...emptyTotals(), ran: 1, failures: [{ seed, violation }] };
  }
}

parentPort?.on("message", (seed: number) => {
  parentPort?.postMessage(totalsOf(seed, workerData as GeneratorOptions));
});
