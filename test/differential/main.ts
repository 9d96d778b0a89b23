import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { exitOnHelp } from "../repo/script-help.ts";
import { failuresOf, runSequences, shrink } from "./run.ts";
import { drawCommandSequence, drawSequence, parseSequence, storageSequences } from "./sequences.ts";

const usage = `Usage: npm run differential -- [OPTIONS] ["SEQUENCE"...]
  --seeds N       draw N sequences
  --commands N    draw N sequences of Berth's own commands
  --seed N        the first seed (default: a random one)
  --storage       add every order of three storage operations
  --shrink N      shorten the first N failures (default: 1)
  --checkout DIR  test the agents of another checkout
  --control       run without Berth, to test the comparison itself`;

exitOnHelp(usage);

const [text, flag] = [{ type: "string" }, { type: "boolean" }] as const;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seeds: text,
    commands: text,
    seed: text,
    storage: flag,
    shrink: text,
    checkout: text,
    control: flag,
  },
});
const seed = Number(values.seed ?? randomInt(1e9));
const sequences = [
  ...positionals.map(parseSequence),
  ...Array.from({ length: Number(values.seeds ?? 0) }, (_, index) => drawSequence(seed + index)),
  ...Array.from({ length: Number(values.commands ?? 0) }, (_, index) => drawCommandSequence(seed + index)),
  ...(values.storage ? storageSequences() : []),
];
if (sequences.length === 0 || !Number.isInteger(seed)) {
  console.error(usage);
  process.exit(2);
}

console.log(`${sequences.length} sequences; the first seed is ${seed}`);
const results = await runSequences(sequences, values, (some) => {
  console.log(
    [...failuresOf(some), `${some.length} more sequences after ${Math.round(process.uptime())} s`].join("\n"),
  );
});
const failed = results.filter(({ failure }) => failure !== undefined);
for (const each of failed.slice(0, Number(values.shrink ?? 1)))
  console.log(`Shortest: ${failuresOf([await shrink(each, values)])}`);

const counted = (words: readonly string[]) =>
  [...Map.groupBy(words, (word) => word)].map(([word, { length }]) => `${word} (${length})`).join(", ") || "none";
console.log(`Differences that Berth reported: ${counted(results.flatMap(({ reported }) => [...reported]))}`);
console.log(`Steps that libvirt refused on both sides: ${counted(results.flatMap(({ refused }) => refused))}`);
console.log(`${failed.length} of ${results.length} sequences failed`);
process.exit(failed.length === 0 ? 0 : 1);
