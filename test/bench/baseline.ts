/**
 * `--case baseline`: compares the CLI's start-up, idle memory, idle CPU time and failover time with those of another
 * checkout, in one run. The memory is that of all of Berth's processes on a host, with shared pages counted once. The
 * watchdog device's feeder has its own row. The power cuts alternate between the two fleets, and are spread over the
 * renewal period.
 */
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { Fleet } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import { overlapsOf } from "../support/fleet/run-record.ts";

import { renderTargets, type Target } from "./figures.ts";
import { guests, timeFailover } from "./fleet-failover.ts";
import { median } from "./fleet-figures.ts";
import { markdown, markdownRow } from "./markdown.ts";
import { sum } from "./plateau.ts";
import { memoryMib, processesIn } from "./usage.ts";

const thisCheckout = resolve(import.meta.dirname, "../..");

type Pair = [current: number, other: number];

export async function benchBaseline(directory: string | undefined, rounds: number): Promise<readonly Target[]> {
  if (directory === undefined) throw new Error("--case baseline needs --checkout DIRECTORY");
  const checkout = resolve(directory);
  if (!hasFreshBundle(checkout)) throw new Error(`${checkout} has no current bundle; run \`npm ci\` there`);
  const init = { profile: "lan-guarded", guests: guests.map((name) => ({ name, disk: "locked" as const })) } as const;
  process.stdout.write(markdown(["Measure", "This checkout", checkout, "Ratio"], []));
  const starts = Array.from({ length: 41 }, (): Pair => [startUpMs(thisCheckout), startUpMs(checkout)]);
  const startUp = printMedians("Start-up of `berth status --help`", "ms", starts);
  await using current = await Fleet.start(init);
  await using other = await Fleet.start({ ...init, checkout });
  for (const fleet of [current, other]) await fleet.calm(fleet.guests);
  // An agent returns the memory that the starts took after 15 idle seconds.
  await current.pass(30_000);
  const samples: Pair[] = [];
  while (samples.length < 9) {
    await current.pass(1_000);
    samples.push([median(current.hosts.map(berthMib)), median(other.hosts.map(berthMib))]);
  }
  const memory = printMedians("Idle memory of a host", "MiB", samples);
  const usedMs = () => [cpuMs(current, berthPids), cpuMs(other, berthPids), cpuMs(current, feederPids)];
  const before = usedMs();
  await current.pass(60_000);
  const [ownMs = 0, otherMs = 0, feederMs = 0] = usedMs().map((ms, index) => ms - (before[index] ?? 0));
  const cpu = printMedians("Idle CPU time of a host in a minute", "ms", [[ownMs, otherMs]]);
  const feederMib = median(current.hosts.map((host) => memoryMib(feederPids(host), procOf(host))));
  process.stdout.write(markdownRow(["The feeder", `${feederMib.toFixed(1)} MiB, ${feederMs.toFixed(0)} ms`, "", ""]));
  const times: Pair[] = [];
  while (times.length < rounds) {
    const phase = (times.length + 0.5) / rounds;
    times.push([await timeFailover(current, phase), await timeFailover(other, phase)]);
    printMedians(`Failover ${times.length}`, "ms", times.slice(-1));
  }
  const targets = [
    { what: "failover", limit: 1.03, seen: printMedians("Failover, median", "ms", times), unit: "x" },
    { what: "start-up", limit: 1.05, seen: startUp, unit: "x" },
    { what: "idle CPU time", limit: 1.05, seen: cpu, unit: "x" },
    { what: "idle memory", limit: 1.05, seen: memory, unit: "x" },
    { what: "overlapping copies", limit: 0, seen: overlapsOf((await current.recorder.look()).spans).length, unit: "" },
  ];
  process.stdout.write(`\n${renderTargets(targets)}`);
  return targets;
}

/** Prints a row, and returns the ratio of its medians. */
function printMedians(title: string, unit: string, pairs: readonly Pair[]): number {
  const [current, other] = [median(pairs.map((pair) => pair[0])), median(pairs.map((pair) => pair[1]))];
  const cells = [current, other].map((value) => `${value.toFixed(0)} ${unit}`);
  process.stdout.write(markdownRow([title, ...cells, (current / other).toFixed(3)]));
  return current / other;
}

function startUpMs(checkout: string): number {
  const beganMs = performance.now();
  execFileSync(join(checkout, "packages/cli/bin/berth.js"), ["status", "--help"]);
  return performance.now() - beganMs;
}

const procOf = (host: FleetHost) => host.libvirtd.outsidePath("/proc");

function feederPids(host: FleetHost): readonly number[] {
  return processesIn(procOf(host)).flatMap(({ name, pid }) => (name.startsWith("feed-watchdog") ? pid : []));
}

/** Returns the host's Node processes, which are all Berth's, and their descendants other than the feeder. */
function berthPids(host: FleetHost): readonly number[] {
  const all = processesIn(procOf(host)).filter(({ name }) => !name.startsWith("feed-watchdog"));
  const pids = new Set(all.filter(({ name }) => /^(node|MainThread|berth)/.test(name)).map(({ pid }) => pid));
  if (pids.size < 2) throw new Error(`${host.name} lacks its agent or its dead-man`);
  for (const known of pids) for (const { pid, parent } of all) if (parent === known) pids.add(pid);
  return [...pids];
}

/** Returns the mean CPU time of a host's processes. The scheduler counts nanoseconds, and `stat` only ticks. */
function cpuMs({ hosts }: Fleet, pidsOf: (host: FleetHost) => readonly number[]): number {
  const directories = hosts.flatMap((host) => pidsOf(host).map((pid) => `${procOf(host)}/${pid}/task`));
  const files = directories.flatMap((each) => readdirSync(each).map((thread) => `${each}/${thread}/schedstat`));
  return sum(files.map((file) => Number.parseInt(readFileSync(file, "utf8"), 10))) / 1e6 / hosts.length;
}

function berthMib(host: FleetHost): number {
  const [proc, pids] = [procOf(host), berthPids(host)];
  try {
    return memoryMib(pids, proc);
  } catch (error) {
    // Repeat the sample if a short-lived child has exited meanwhile.
    if (pids.every((pid) => existsSync(`${proc}/${pid}`))) throw error;
    return berthMib(host);
  }
}

/** Repeats the launcher's check. Without its bundle a checkout needs more memory, which would improve the ratio. */
function hasFreshBundle(checkout: string): boolean {
  const list = join(checkout, "packages/cli/dist/sources.json");
  if (!existsSync(list)) return false;
  const sources: [path: string, size: number, mtimeMs: number][] = JSON.parse(readFileSync(list, "utf8"));
  return sources.every(([path, size, mtimeMs]) => {
    const found = statSync(join(checkout, path), { throwIfNoEntry: false });
    return found?.size === size && found.mtimeMs === mtimeMs;
  });
}
