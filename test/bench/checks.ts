/** Compares `berth check` with `cf-promises` on 1,000 promises and on Debian's CFEngine policy framework. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { loadPolicy } from "../../packages/host-policy/src/policy-load.ts";
import { PolicyMemo } from "../../packages/host-policy/src/policy-memo.ts";
import { defaultConfig } from "../../packages/runtime/src/config/berth-config.ts";
import type { Figure, Target } from "./figures.ts";
import { writeIteratedPolicy, writePolicy } from "./fleet.ts";
import { measureInterleaved } from "./process.ts";
import { berthCheck, cfPromises } from "./programs.ts";

const masterfiles = "/usr/share/cfengine3/masterfiles";
const framework = "CFEngine's framework";

export interface CheckBench {
  readonly figures: readonly Figure[];
  readonly targets: readonly Target[];
}

/** @param defaultRuns number of runs of each program, unless a comparison overrides it */
export async function benchChecks(
  directory: string,
  defaultRuns: number,
  count: number,
  progress: (text: string) => void,
): Promise<CheckBench> {
  const figures: Figure[] = [];
  const compare = async (fleet: string, guests: number, policy: string, runs = defaultRuns, environment = {}) => {
    progress(`check of ${fleet}`);
    const programs = [{ ...berthCheck(policy), environment }, cfPromises(policy)];
    const samples = await measureInterleaved(programs.map((program) => ({ program, runs })));
    for (const [index, sample] of samples.entries())
      figures.push({ program: index === 0 ? "berth check" : "cf-promises -c", fleet, guests, ...sample, runs });
    const [ours, theirs] = samples;
    if (ours === undefined || theirs === undefined) throw new Error(`no figures for ${fleet}`);
    return { ours, theirs };
  };
  const writtenOut = await compare(
    `${count} promises`,
    count,
    writePolicy(directory, count, { state: "running", withSpec: true }),
  );
  await compare(`1 promise, ${count} times`, count, writeIteratedPolicy(directory, count));
  const many = writePolicy(directory, count * 10, { state: "running", withSpec: true });
  const tenfold = await compare(`${count * 10} promises`, count * 10, many, 1);
  const targets: Target[] = [
    {
      what: "ten times the promises",
      limit: 10,
      seen: tenfold.ours.wallSeconds / writtenOut.ours.wallSeconds,
      unit: "x",
    },
    {
      what: `berth check on the policy of ${count} promises`,
      limit: 3.5,
      seen: writtenOut.ours.wallSeconds / writtenOut.theirs.wallSeconds,
      unit: "x cf-promises",
    },
  ];
  cpSync(masterfiles, join(directory, "framework"), { recursive: true });
  const entry = join(directory, "framework", "promises.cf");
  const { ours, theirs } = await compare(framework, 0, entry);
  // A compile cache cannot be created in /dev/null, so each run is as cold as the first after an installation.
  await compare(`${framework}, no compiled code`, 0, entry, Math.min(5, defaultRuns), {
    NODE_COMPILE_CACHE: "/dev/null",
  });
  const unchanged = await secondsUnchanged(entry, directory, defaultRuns);
  const common = { fleet: framework, guests: 0, cpuSeconds: Number.NaN, peakMib: 0, runs: defaultRuns };
  figures.push({ program: "berth, nothing changed, in one process", wallSeconds: unchanged, ...common });
  targets.push(
    {
      what: `berth check on ${framework}`,
      limit: 3.5,
      seen: ours.wallSeconds / theirs.wallSeconds,
      unit: "x cf-promises",
    },
    {
      what: `${framework} again, nothing changed`,
      limit: 0.35,
      seen: unchanged / theirs.wallSeconds,
      unit: "x cf-promises",
    },
    { what: `peak memory, ${framework}`, limit: 150, seen: ours.peakMib, unit: "MiB" },
    { what: `peak memory, check of ${count} promises`, limit: 150, seen: writtenOut.ours.peakMib, unit: "MiB" },
  );
  return { figures, targets };
}

async function secondsUnchanged(policy: string, directory: string, runs: number): Promise<number> {
  const memo = new PolicyMemo();
  const init = { files: [policy], config: { ...defaultConfig, stateDir: join(directory, "state") } };
  const seconds: number[] = [];
  await loadPolicy(init, memo);
  for (let run = 0; run < runs; run += 1) {
    const began = performance.now();
    await loadPolicy(init, memo);
    seconds.push((performance.now() - began) / 1000);
  }
  return seconds.toSorted((left, right) => left - right)[Math.floor(runs / 2)] ?? Number.NaN;
}
