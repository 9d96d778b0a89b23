/**
 * Runs one case of the fleet benchmark in its own process: `node fleet-case.ts NAME FOLDER SIZE`. The results so
 * far are always in FOLDER/result.json. The hosts that the case starts wait on its pipes, so they exit with it even if
 * it is killed.
 */
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fleetCases, longCases } from "./fleet-cases.ts";
import { scaleCases } from "./scale-cases.ts";
import type { Size } from "./size.ts";

const [name = "", directory = "", size = "full"] = process.argv.slice(2);
const benchCase = [...fleetCases, ...longCases, ...scaleCases].find((candidate) => candidate.name === name);
if (benchCase === undefined) throw new Error(`no case ${name}`);
try {
  for await (const result of benchCase.measure({ directory, size: size as Size })) {
    writeFileSync(join(directory, "result.new"), JSON.stringify(result));
    renameSync(join(directory, "result.new"), join(directory, "result.json"));
  }
} catch (error) {
  process.stderr.write(`${(error as Error).message}\n`);
  process.exitCode = 1;
}
