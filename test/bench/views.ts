import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { textRequest } from "../../packages/agent/src/api/socket-request.ts";
import { launcher, launcherIn } from "../support/launcher.ts";
import type { Figure, Target } from "./figures.ts";
import { median } from "./fleet-figures.ts";
import { measureInterleaved } from "./process.ts";
import { bySize, type Size } from "./size.ts";

const conditions = ["all well", "half silent", "none runs", "all twice"];
const pages = ["/", "/?guest=web1999"];
const thisCheckout = fileURLToPath(new URL("../..", import.meta.url));
const requestsPerSample = 5;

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

/** Compares the CPU time of the page with that of another checkout, in turns. Returns the medians in seconds. */
export async function comparePage(parent: string, checkout: string, size: Size) {
  const results: { readonly condition: string; readonly ours: number; readonly theirs: number }[] = [];
  for (const condition of size === "tiny" ? conditions.slice(0, 1) : conditions) {
    using current = await startViewsAgent(parent, condition, thisCheckout);
    using other = await startViewsAgent(parent, condition, checkout);
    const secondsOf = async ({ agent, socketPath }: typeof current) => {
      const before = await cpuSecondsOf(agent);
      // A collection of garbage falls into every few requests, so a sample must span several.
      await responseSeconds(socketPath, "/", requestsPerSample);
      return ((await cpuSecondsOf(agent)) - before) / requestsPerSample;
    };
    const [ours, theirs]: [number[], number[]] = [[], []];
    while (ours.length < bySize(size, 1, 3, 5)) {
      ours.push(await secondsOf(current));
      theirs.push(await secondsOf(other));
    }
    results.push({ condition, ours: median(ours), theirs: median(theirs) });
  }
  return results;
}

async function startViewsAgent(parent: string, condition: string, checkout: string) {
  const directory = mkdtempSync(join(parent, "views-"));
  // Use the agent's V8 flags, which trade speed for memory.
  const script = readFileSync(launcherIn(checkout), "utf8");
  const [, semiSpace = "", flags] = /dead-man\) y=(\d+);.*? m="([^"]+)"/.exec(script) ?? [];
  const execArgv = flags?.replace("$y", semiSpace).split(" ");
  if (execArgv === undefined) throw new Error(`cannot find the agent's Node options in ${launcherIn(checkout)}`);
  const agent = fork(join(checkout, "test/bench/views-agent.ts"), [directory, condition], { execArgv });
  await once(agent, "message", { signal: AbortSignal.timeout(120_000) }).catch((error: unknown) => {
    agent.kill();
    throw error;
  });
  return { agent, socketPath: join(directory, "agent.sock"), [Symbol.dispose]: () => void agent.kill() };
}

async function measureCondition(parent: string, fleet: string, runs: number): Promise<readonly Figure[]> {
  using served = await startViewsAgent(parent, fleet, thisCheckout);
  const { agent, socketPath } = served;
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
