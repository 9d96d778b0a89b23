import { parseArgs } from "node:util";
import { exitOnHelp } from "../../repo/script-help.ts";
import { commands } from "./commands.ts";
import { type FaultName, faults } from "./faults.ts";
import { pointName } from "./gate.ts";
import { failuresOf, interruptAll, type Result, rehearseAll, summaryOf } from "./matrix.ts";

const usage = `Usage: npm run interruptions -- [OPTIONS]
Each pattern is a regular expression for a whole name, and selects all by default.
  --command PATTERN  ${commands.map(({ name }) => name).join(" ")}
  --fault PATTERN    ${Object.keys(faults).join(" ")}
  --point PATTERN    such as '.*-after'; each run begins by listing the points
  --verbose          print the legal results, and the outcome of every case`;

exitOnHelp(usage);

const [pattern, flag] = [{ type: "string", default: ".*" }, { type: "boolean" }] as const;
const { values } = parseArgs({
  options: { command: pattern, fault: pattern, point: pattern, verbose: flag },
});
const whole = (source: string) => new RegExp(`^(?:${source})$`);
const selected = commands.filter(({ name }) => whole(values.command).test(name));
const faultNames = (Object.keys(faults) as FaultName[]).filter((name) => whole(values.fault).test(name));
if (selected.length === 0 || faultNames.length === 0) {
  console.error(usage);
  process.exit(2);
}

const rehearsals = (await rehearseAll(selected)).flatMap((each) => {
  console.log(each instanceof Error ? each.message : `${each.command.name}: ${each.points.map(pointName).join(" ")}`);
  if (each instanceof Error) return [];
  if (values.verbose) console.log(`  undone: ${JSON.stringify(each.undone)}\n  done: ${JSON.stringify(each.done)}`);
  return each;
});
const results: Result[] = [];
for (const fault of faultNames)
  for await (const some of interruptAll(rehearsals, fault, whole(values.point))) {
    results.push(...some);
    for (const { outcome, options, hasWaited } of some)
      if (values.verbose || outcome === "continued")
        console.log(`${outcome}${hasWaited ? " after the repair" : ""}: ${options}`);
    console.log(
      [...failuresOf(some), `${fault}, after ${Math.round(process.uptime())} s: ${summaryOf(some)}`].join("\n"),
    );
  }
console.log(summaryOf(results));
process.exit(rehearsals.length === selected.length && results.length > 0 && failuresOf(results).length === 0 ? 0 : 1);
