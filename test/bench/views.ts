import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { textRequest } from "../../packages/agent/src/api/socket-request.ts";
import { launcher } from "../support/launcher.ts";
import type { Figure, Target } from "./figures.ts";
import { measureInterleaved } from "./process.ts";
import { bySize, type Size } from "./size.ts";

const conditions = ["all well", "half silent", "none runs", "all twice"];
const pages = ["/", "/?guest=web1999"];

export async function measureViews(
  directory: string,
  size: Size,
): Promise<{ readonly figures: readonly Figure[]; readonly targets: readonly Target[] }> {
  const figures: Figure[] = [];
  for (const condition of size === "tiny" ? conditions.slice(0, 1) : conditions)
    figures.push(...(await measureCondition(directory, condition, bySize(size, 1, 3, 7))));
  const slowest = (programs: readonly string[]) =>
    Math.max(...figures.filter(({ program }) => programs.includes(program)).map((figure) => figure.wallSeconds));
  return { figures, targets: await targetsOf("50 hosts and 2,000 guests", slowest(["berth status"]), slowest(pages)) };
}

/** The limits are about 1 s and 100 ms on a machine that runs an empty Node program in 33 ms. */
async function targetsOf(fleet: string, statusSeconds: number, pageSeconds: number): Promise<readonly Target[]> {
  const [node] = await measureInterleaved([{ program: { command: process.execPath, args: ["-e", "0"] }, runs: 7 }]);
  const nodeSeconds = node?.wallSeconds ?? Number.NaN;
  return [
    { what: `berth status, ${fleet}`, limit: 30, seen: statusSeconds / nodeSeconds, unit: "x node" },
    { what: `the status page, ${fleet}`, limit: 3, seen: pageSeconds / nodeSeconds, unit: "x node" },
  ];
}

export async function viewTargetsOf(socketPath: string, fleet: string): Promise<readonly Target[]> {
  const [status] = await measureInterleaved([
    { program: { command: launcher, args: ["status", "--socket", socketPath] }, runs: 7 },
  ]);
  return targetsOf(fleet, status?.wallSeconds ?? Number.NaN, await responseSeconds(socketPath, "/", 21));
}

async function measureCondition(parent: string, fleet: string, runs: number): Promise<readonly Figure[]> {
  const directory = mkdtempSync(join(parent, "views-"));
  const socketPath = join(directory, "agent.sock");
  // Use the agent's V8 flags, which trade speed for memory.
  const [, semiSpace = "", flags] = /dead-man\) y=(\d+);.*? m="([^"]+)"/.exec(readFileSync(launcher, "utf8")) ?? [];
  const execArgv = flags?.replace("$y", semiSpace).split(" ");
  if (execArgv === undefined) throw new Error(`cannot find the agent's Node options in ${launcher}`);
  const agent = fork(new URL("./views-agent.ts", import.meta.url), [directory, fleet], { execArgv });
  try {
    await once(agent, "message", { signal: AbortSignal.timeout(60_000) });
    const figures: Figure[] = [];
    const requests = 3 * runs;
    const common = { fleet, guests: 2_000 };
    for (const path of [...pages, "/v1/status", "/metrics"]) {
      const before = await cpuSecondsOf(agent);
      const wallSeconds = await responseSeconds(socketPath, path, requests);
      const cpuSeconds = ((await cpuSecondsOf(agent)) - before) / requests;
      figures.push({ ...common, program: path, wallSeconds, cpuSeconds, peakMib: 0, runs: requests });
    }
    const program = { command: launcher, args: ["status", "--socket", socketPath] };
    const samples = await measureInterleaved([{ program, runs }]);
    return [...figures, ...samples.map((sample) => ({ ...common, ...sample, program: "berth status", runs }))];
  } finally {
    agent.kill();
  }
}

/** Returns the median time from a request to the last byte of its response. */
async function responseSeconds(socketPath: string, path: string, requests: number): Promise<number> {
  const times: number[] = [];
  while (times.length < requests) {
    const began = performance.now();
    await textRequest({ socketPath, deadlineMs: 60_000 }, path);
    times.push((performance.now() - began) / 1000);
  }
  return times.sort((a, b) => a - b)[requests >> 1] ?? Number.NaN;
}

async function cpuSecondsOf(agent: ChildProcess): Promise<number> {
  agent.send("used");
  const [{ user, system }] = (await once(agent, "message")) as [NodeJS.CpuUsage];
  return (user + system) / 1e6;
}
