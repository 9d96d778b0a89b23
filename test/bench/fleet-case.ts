/**
 * Runs one case of the fleet benchmark in its own process: `node fleet-case.ts NAME FOLDER [--quick]`. The results so
 * far are always in FOLDER/result.json. The hosts that the case starts wait on its pipes, so they exit with it even if
 * it is killed.
 */
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { fleetCases, longCases } from "./fleet-cases.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { quick: { type: "boolean", default: false } },
});
const [name = "", directory = ""] = positionals;
const benchCase = [...fleetCases, ...longCases].find((candidate) => candidate.name === name);
if (benchCase === undefined) throw new Error(`no case ${name}`);
try {
  for await (const result of benchCase.measure({ directory, quick: values.quick })) {
    writeFileSync(join(directory, "result.new"), JSON.stringify(result));
    renameSync(join(directory, "result.new"), join(directory, "result.json"));
  }
} catch (error) {
  process.stderr.write(`${(error as Error).message}\n`);
  process.exitCode = 1;
}
