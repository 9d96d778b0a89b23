import { World } from "../world/world.ts";
import { reportBallots } from "./ballots.ts";
import { reportFailover } from "./failover.ts";
import { reportGrowth } from "./growth.ts";
import { reportIdle } from "./idle.ts";
import { measuredFleet, sixGuests } from "./measured-fleet.ts";
import { reportMessages } from "./messages.ts";
import { reportOutages } from "./outages.ts";
import { reportOutside } from "./outside.ts";
import { reportStart } from "./start.ts";

/** Target speed for an idle fleet of five hosts and six guests, in virtual seconds per real second on one core. */
const targetSpeed = 300;

const measurements: Readonly<Record<string, (print: (line: string) => void) => boolean>> = {
  failover: (print) => reportFailover(print),
  ballots: (print) => reportBallots(print),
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

function measureSpeed(virtualMs: number): { readonly speed: number; readonly events: number } {
  const world = new World(measuredFleet("lan", 1, sixGuests));
  const before = process.cpuUsage();
  world.runUntil(virtualMs);
  const { user, system } = process.cpuUsage(before);
  return { speed: virtualMs / ((user + system) / 1000), events: world.queue.scheduled };
}

function reportSpeed(print: (line: string) => void): boolean {
  measureSpeed(60_000);
  const { speed, events } = measureSpeed(600_000);
  print(
    `Speed: ${Math.round(speed)} virtual seconds per real second on one core (5 hosts, 6 guests, ${events} events in 600 s; target ${targetSpeed})`,
  );
  return speed >= targetSpeed;
}
