import { expect, test } from "vitest";
import type { GeneratorOptions } from "../../src/seeds/generate-fleet.ts";
import { describeFailure, runSeed, shorten } from "../../src/seeds/seed-run.ts";

const blockSize = 100;
const descriptions = {
  lasting: "with one host lost permanently",
  people: "with manual operator actions",
  maintenance: "with live migrations and holds",
  data: "with snapshots, disk moves, stale copies and missing prerequisites",
  former: "with the registers of former guests deleted",
  commands: "with stops, cordons and mistaken fences",
  adoption: "with a late, stalled or isolated host during an adoption",
  replicas: "with replicated disks",
};

/** A failure prints the seed, the shortest trace and the command that replays it. */
export function testSeeds(first: number, count: number, options: GeneratorOptions = {}): void {
  const chosen = (Object.keys(descriptions) as (keyof typeof descriptions)[]).filter((name) => options[name] === true);
  const option = chosen.map((name) => ` --${name}`).join("");
  const suffix = chosen.map((name) => `, ${descriptions[name]}`).join("");
  for (let block = first; block < first + count; block += blockSize) {
    const end = Math.min(block + blockSize, first + count);
    test(`the guarantees hold in the fleets of seeds ${block} to ${end - 1}${suffix}`, {
      timeout: 240_000,
    }, () => {
      for (let seed = block; seed < end; seed++) {
        const failure = runSeed(seed, options);
        if (failure === undefined) continue;
        expect.fail(describeFailure(shorten(failure), `npm run sim -- --seed ${seed}${option}`));
      }
    });
  }
}
