import { randomInt } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { checkout, git } from "../setup/checkout.ts";
import { isIn, runsAlone, type TestFile, testFiles } from "../setup/schedule.ts";
import { Digests } from "./digest.ts";
import { mostOverdueFirst } from "./rotation.ts";
import type { Step } from "./run-steps.ts";

const blobs = git("ls-tree", "-rz", "HEAD").matchAll(/(\w+)\t([^\0]+)/g);
const digests = new Digests(new Map(Array.from(blobs, ([, blob = "", path = ""]) => [path, blob])), (path) =>
  readFileSync(join(checkout, path), "utf8"),
);

function stepOf(file: TestFile): Step {
  const { path, suite, measured } = file;
  const script = `npm run -s test:extended -- ${suite} ${path}`;
  return {
    name: path,
    suite,
    script,
    digest: digests.ofTest(path),
    isAlone: runsAlone(file),
    seconds: measured?.seconds,
  };
}

export function rotationSteps(): readonly Step[] {
  return mostOverdueFirst(testFiles().filter((file) => !isIn("gate", file))).map(stepOf);
}

/** The long runs are split, so that an interruption loses little. */
export function releaseSteps(directory: string): readonly Step[] {
  const seed = seedIn(directory);
  const parts = (count: number) => Array.from({ length: count }, (_, index) => index);
  const whole = { digest: digests.ofEverything(), isAlone: true };
  const steps = [
    ...mostOverdueFirst(testFiles().filter(({ suite }) => suite !== "unit")).map(stepOf),
    ...parts(10).map((part) => ({
      name: `simulator-${part + 1}`,
      seed: seed + 1_000 * part,
      script: `npm run -s sim -- --seed ${seed + 1_000 * part} --seeds 1000 --mixed --offline-changes --site --names --keep-going`,
      digest: digests.ofProduct(),
      isAlone: true,
    })),
    ...parts(4).map((part) => ({
      name: `chaos-${part + 1}`,
      seed,
      script: `npm run -s chaos -- --seed ${seed} --from ${25 * part} --episodes 25 --profile lan --moves --data`,
      digest: digests.ofTest("test/chaos/main.ts"),
      isAlone: true,
    })),
  ];
  return [
    { name: "lint", script: "npm run -s lint && npm run -s types", ...whole },
    { name: "unit", script: "npm run -s test:unit", ...whole },
    // Steps that can share the machine are adjacent, so that each has a partner.
    ...steps.toSorted((left, right) => Number(right.isAlone) - Number(left.isAlone)),
  ];
}

/** The seeds stay while the product does, so that a failure cannot be drawn away. */
function seedIn(directory: string): number {
  const file = join(directory, `seed-${digests.ofProduct()}`);
  mkdirSync(directory, { recursive: true });
  if (!existsSync(file)) writeFileSync(file, String(randomInt(1e9)));
  return Number(readFileSync(file, "utf8"));
}
