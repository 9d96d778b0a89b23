import { expect, test } from "vitest";
import { type CommandLineOptions, replayCommand, switches } from "../../src/seeds/generator-options.ts";
import { describeFailure, runSeed, shorten } from "../../src/seeds/seed-run.ts";

const blockSize = 100;

/** A failure prints the seed, the shortest trace and the command that replays it. */
export function expectNoViolation(seed: number, options: CommandLineOptions = {}): void {
  const failure = runSeed(seed, options);
  if (failure !== undefined) expect.fail(describeFailure(shorten(failure), replayCommand(seed, options)));
}

export function testSeeds(first: number, count: number, options: CommandLineOptions = {}): void {
  const suffix = switches.map(({ name, adds }) => (options[name] === true ? `, with ${adds}` : "")).join("");
  for (let block = first; block < first + count; block += blockSize) {
    const end = Math.min(block + blockSize, first + count);
    test(`the guarantees hold in the fleets of seeds ${block} to ${end - 1}${suffix}`, {
      timeout: 240_000,
    }, () => {
      for (let seed = block; seed < end; seed++) expectNoViolation(seed, options);
    });
  }
}
