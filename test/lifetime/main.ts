import { execFileSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { exitOnHelp } from "../repo/script-help.ts";
import { installReleasedCheckout } from "../support/released-checkout.ts";
import { storages } from "./oracle/model.ts";
import { type Result, replay, runSeed } from "./run.ts";
import { parseSequence, sequenceText, shorten } from "./sequence.ts";
import { summary } from "./summary.ts";

const usage = `Usage: npm run lifetime -- [OPTIONS] [FILE...]
Runs random sequences of commands and failures on real fleets, or replays those in the files. It needs root.
  --steps N       draw this many steps in all (default: 100)
  --length N      the steps of one fleet, at most 500 (default: 50)
  --seed N        the first seed (default: a random one)
  --storage NAME  where the pools are: share (the default), ceph or drbd
  --shrink        shorten the first sequence that fails
  --checkout DIR  test the agents and commands of another checkout
  --commit HASH   install that commit below the temporary directory, and test it; 3eb495c5 is release 0.5.0`;

exitOnHelp(usage);

function readArguments() {
  try {
    const text = { type: "string" } as const;
    const options = {
      steps: text,
      length: text,
      seed: text,
      storage: text,
      checkout: text,
      commit: text,
      shrink: { type: "boolean" },
    } as const;
    const { values, positionals } = parseArgs({ allowPositionals: true, options });
    const numbers = {
      steps: Number(values.steps ?? 100),
      length: Number(values.length ?? 50),
      seed: Number(values.seed ?? randomInt(1, 1e9)),
    };
    for (const [name, number] of Object.entries(numbers))
      if (!Number.isInteger(number) || number < 1) throw new Error(`--${name} must be a positive integer`);
    if (numbers.length > 500) throw new Error("--length must be at most 500");
    const storage = storages.find((name) => name === (values.storage ?? "share"));
    if (storage === undefined) throw new Error(`--storage must be one of ${storages.join(", ")}`);
    if (values.checkout && values.commit) throw new Error("--checkout and --commit exclude each other");
    return {
      ...values,
      ...numbers,
      storage,
      sequences: positionals.map((file) => parseSequence(readFileSync(file, "utf8"))),
    };
  } catch (error) {
    console.error(`${(error as Error).message}\n${usage}`);
    process.exit(2);
  }
}

const { steps, length, seed, storage, checkout, commit, shrink, sequences } = readArguments();

// The share is mounted in a namespace of this process, so that it disappears however the process ends.
if (process.env.BERTH_OWN_MOUNTS === undefined) {
  const words = ["unshare", "--mount", "sh", "-ec", 'mount -t tmpfs -o mode=755 run /run; exec "$@"', "sh"];
  process.execve?.("/usr/bin/env", ["env", "BERTH_OWN_MOUNTS=1", ...words, ...process.argv], process.env);
}

const fullHash = (name: string) =>
  execFileSync("git", ["-C", import.meta.dirname, "rev-parse", `${name}^{commit}`], { encoding: "utf8" }).trim();
const other = commit ? installReleasedCheckout(fullHash(commit)) : checkout && resolve(checkout);
const options = { checkout: other, print: console.log };
const results: Result[] = [];
for (const sequence of sequences) results.push(await replay(sequence, options));
for (let drawn = 0; sequences.length === 0 && drawn < steps; drawn += length) {
  console.log(`\n# Seed ${seed + results.length}`);
  results.push(await runSeed(seed + results.length, Math.min(length, steps - drawn), storage, options));
}
console.log(["", ...summary(results).slice(sequences.length === 0 ? 0 : -1)].join("\n"));

const firstFailure = ({ failures }: Result) => failures.find(({ known }) => !known);
const failed = results.find(firstFailure);
if (failed !== undefined && shrink) {
  const { rule, after } = firstFailure(failed) ?? {};
  const shortest = await shorten({ ...failed, steps: failed.steps.slice(0, after) }, async (candidate) => {
    const result = await replay(candidate, { ...options, print() {} });
    const failure = firstFailure(result);
    console.log(`# ${candidate.steps.length} steps: ${failure?.text ?? "no failure"}`);
    return failure?.rule === rule ? result.steps.slice(0, failure?.after) : undefined;
  });
  console.log(`\n# The shortest sequence that was found\n${sequenceText(shortest)}`);
}
process.exit(failed === undefined ? 0 : 1);
