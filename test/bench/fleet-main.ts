/**
 * The fleet section of `npm run bench`. It measures Berth and comparable systems on the same machine in the same run,
 * so that ratios are meaningful. To run it alone: `npm run bench -- --only fleet [--case NAME ...]`.
 *
 * Each case is a separate process with a timeout. A case that fails, hangs or cannot be installed is reported, its
 * partial results are kept, and the next case runs.
 */
import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { CaseResult, FleetCase } from "./case-types.ts";
import type { Target } from "./figures.ts";
import { fleetCases, longCases } from "./fleet-cases.ts";
import { type FleetFigure, median, rangeOf } from "./fleet-figures.ts";
import type { IdleCost } from "./fleet-idle.ts";
import { sbdProgram } from "./fleet-sbd.ts";
import { markdown } from "./markdown.ts";
import { scaleCases } from "./scale-cases.ts";
import type { Size } from "./size.ts";

const program = fileURLToPath(new URL("./fleet-case.ts", import.meta.url));

/** All results of the fleet benchmark. Written to the `--json` file. */
export interface FleetBench {
  readonly figures: readonly FleetFigure[];
  readonly costs: readonly IdleCost[];
  readonly targets: readonly Target[];
  readonly notes: readonly string[];
  readonly skipped: readonly string[];
}

export interface FleetBenchInit {
  readonly size: Size;
  /** Names of the cases to run. An empty list selects the default cases. */
  readonly cases: readonly string[];
  /** Total time limit. A case still running at the limit is killed, and later cases are skipped. */
  readonly minutes: number;
  readonly onProgress: (bench: FleetBench) => void;
}

export function casesNamed(names: readonly string[]): readonly FleetCase[] {
  if (names.length === 0) return fleetCases;
  const all = [...fleetCases, ...longCases, ...scaleCases];
  const unknown = names.find((name) => !all.some((benchCase) => benchCase.name === name));
  if (unknown === undefined) return all.filter(({ name }) => names.includes(name));
  throw new Error(`no case ${unknown}; there are ${all.map(({ name }) => name).join(", ")}`);
}

export async function benchFleet(init: FleetBenchInit): Promise<FleetBench> {
  const endMs = performance.now() + init.minutes * 60_000;
  const results: CaseResult[] = [];
  const skipped: string[] = [];
  const soFar = (): FleetBench => {
    const figures = results.flatMap(({ figures: of }) => of ?? []);
    const costs = results.flatMap(({ costs: of }) => of ?? []);
    const targets = results.flatMap(({ targets: of }) => of ?? []);
    return {
      figures,
      costs,
      targets: [...targets, ...failoverTargets(figures)],
      notes: results.flatMap(({ notes }) => notes ?? []),
      skipped,
    };
  };
  for (const benchCase of casesNamed(init.cases)) {
    const leftMs = endMs - performance.now();
    if (leftMs < 10_000) {
      skipped.push(`${benchCase.name} was not measured: the ${init.minutes} minutes are over`);
      continue;
    }
    process.stderr.write(`fleet: ${benchCase.name}\n`);
    const began = performance.now();
    const { result, problem } = await runCase(benchCase, init.size, Math.min(leftMs, benchCase.limitSeconds * 1000));
    const seconds = Math.round((performance.now() - began) / 1000);
    if (problem !== undefined)
      skipped.push(`${benchCase.name} ${result ? "is not complete" : "was not measured"}: ${problem}`);
    if (result !== undefined) results.push(result);
    process.stderr.write(`${summaryOf(result)}${problem === undefined ? "" : `  ${problem}\n`}  (${seconds} s)\n`);
    init.onProgress(soFar());
  }
  return soFar();
}

interface CaseOutcome {
  readonly result?: CaseResult;
  readonly problem?: string;
}

async function runCase(benchCase: FleetCase, size: Size, limitMs: number): Promise<CaseOutcome> {
  const directory = mkdtempSync(join(tmpdir(), `berth-bench-${benchCase.name}-`));
  // The largest simulated fleet needs about half of this heap.
  const args = ["--max-old-space-size=16000", "--max-semi-space-size=64", program, benchCase.name, directory, size];
  const child = spawn(process.execPath, args, { stdio: ["ignore", "ignore", "pipe"] });
  let stderr = "";
  child.stderr.on("data", (chunk) => {
    stderr += chunk;
  });
  let timedOut = false;
  const limit = setTimeout(() => {
    timedOut = true;
    child.kill("SIGKILL");
  }, limitMs);
  // Wait for `exit` rather than `close`, because the case's children may hold the pipe open a little longer.
  const status = await new Promise<number | null>((resolve) => child.once("exit", resolve));
  clearTimeout(limit);
  const result = resultIn(directory);
  const why = timedOut
    ? `timed out after ${Math.round(limitMs / 1000)} s`
    : stderr.trim().split("\n").slice(-8).join("; ");
  if (status === 0) rmSync(directory, { recursive: true, force: true });
  const problem = status === 0 ? undefined : `${why || `status ${status}`}; logs in ${directory}`;
  return { ...(result && { result }), ...(problem !== undefined && { problem }) };
}

function resultIn(directory: string): CaseResult | undefined {
  try {
    return JSON.parse(readFileSync(join(directory, "result.json"), "utf8")) as CaseResult;
  } catch {
    return undefined;
  }
}

function summaryOf(result: CaseResult | undefined): string {
  const lines = (result?.figures ?? []).map(({ program: name, ms }) => `${name}: ${rangeOf(ms)}`);
  for (const { memoryMib, core, deadManMib, deadManCore, togetherMib } of result?.costs ?? []) {
    const cost = (mib: number, share: number) => `${mib.toFixed(0)} MiB, ${(share * 100).toFixed(1)} % of a core`;
    lines.push(
      `agent ${cost(memoryMib, core)}; dead-man ${cost(deadManMib, deadManCore)}; together ${togetherMib.toFixed(0)} MiB`,
    );
  }
  return lines.map((line) => `  ${line}\n`).join("");
}

/** The default profile is compared with the set-ups that also fence a hung host. The others have `watchdog: none`. */
const failoverPeers = [
  { peer: "pacemaker + corosync", profiles: ["lan", "fast"], limit: 1, unit: "x pacemaker" },
  { peer: "pacemaker + corosync, stonith", profiles: ["lan-guarded"], limit: 0.85, unit: "x pacemaker with stonith" },
  { peer: sbdProgram, profiles: ["lan-guarded"], limit: 0.4, unit: "x pacemaker with sbd" },
];

function failoverTargets(figures: readonly FleetFigure[]): readonly Target[] {
  return failoverPeers.flatMap(({ peer, profiles, limit, unit }) => {
    const theirs = figures.find(({ program: name }) => name === peer);
    if (theirs === undefined) return [];
    return figures
      .filter(
        ({ group, program: name }) =>
          group === "failover" && profiles.some((each) => name === `berth, profile ${each}`),
      )
      .map(({ program: name, ms }) => {
        return { what: `power cut to failover, ${name}`, limit, seen: median(ms) / median(theirs.ms), unit };
      });
  });
}

export function renderCosts(costs: readonly IdleCost[]): string {
  if (costs.length === 0) return "";
  const agents = ["agent's memory, median", "max", "of a core, median", "max"];
  const titlesOf = ["peers", "guests", ...agents, "dead-man's memory", "of a core", "combined", "until all run"];
  const rows = [...costs]
    .sort((a, b) => a.peers - b.peers || a.guests - b.guests)
    .map((cost) => [
      String(cost.peers),
      String(cost.guests),
      `${cost.memoryMib.toFixed(0)} MiB`,
      `${cost.memoryMaxMib.toFixed(0)} MiB`,
      `${(cost.core * 100).toFixed(1)} %`,
      `${(cost.coreMax * 100).toFixed(1)} %`,
      `${cost.deadManMib.toFixed(0)} MiB`,
      `${(cost.deadManCore * 100).toFixed(1)} %`,
      `${cost.togetherMib.toFixed(0)} MiB`,
      `${cost.settledSeconds.toFixed(0)} s`,
    ]);
  return markdown(titlesOf, rows);
}

export const fleetNotes = `Three hosts in namespaces on one bridge; a power cut disconnects the link and then kills every process. Berth's guests are real QEMU
guests that tick while they execute, and are timed from the cut to the first tick on another host. The comparison favors the
others: Pacemaker moves an empty resource and its fence device responds immediately, Keepalived moves an address and has two
owners in a partition, etcd only hands over a lock, and Serf only detects the failure. etcd and Berth's voters write to the same disk.
Idle hosts are processes on one machine that talk over loopback: agent, dead-man and libvirtd, whose guests are those of libvirt's test
driver, with a disk, state records and readiness checks. Medians are over all hosts of the fleet.
`;
