import { reportFailover } from "./failover.ts";
import { reportGrowth } from "./growth.ts";
import { reportIdle } from "./idle.ts";
import { reportMessages } from "./messages.ts";
import { reportOutages } from "./outages.ts";
import { reportOutside } from "./outside.ts";
import { reportSpeed } from "./speed.ts";
import { reportStart } from "./start.ts";

const measurements: Readonly<Record<string, (print: (line: string) => void) => boolean>> = {
  failover: (print) => reportFailover(print),
  start: (print) => reportStart(print),
  growth: (print) => reportGrowth(print, 31, 1_000),
  outages: (print) => reportOutages(print),
  idle: (print) => reportIdle(print),
  messages: (print) => reportMessages(print),
  outside: (print) => reportOutside(print),
  speed: (print) => reportSpeed(print),
};

/** Not in `all`: every host tracks every guest, which takes gigabytes (`NODE_OPTIONS=--max-old-space-size=16000`). */
const large: typeof measurements = { "growth-300": (print) => reportGrowth(print, 300, 10_000) };

export const measurementNames = Object.keys({ ...measurements, ...large });

/** Runs one measurement, or `all`. Returns the exit code: 1 when a target is missed, 64 for an unknown name. */
export function measure(name: string, print: (line: string) => void): number {
  const chosen = name === "all" ? Object.keys(measurements) : [name];
  let code = 0;
  for (const each of chosen) {
    const report = measurements[each] ?? large[each];
    if (report === undefined) {
      print(`there is no measurement "${each}"; there are ${measurementNames.join(", ")}`);
      return 64;
    }
    if (!report(print)) code = 1;
    print("");
  }
  return code;
}
