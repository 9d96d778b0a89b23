import { World } from "../world/world.ts";
import { measuredFleet, sixGuests } from "./measured-fleet.ts";

/** Target speed for an idle fleet of five hosts and six guests, in virtual seconds per real second on one core. */
const targetSpeed = 300;

export function measureSpeed(virtualMs: number): { readonly speed: number; readonly events: number } {
  const world = new World(measuredFleet("lan", 1, sixGuests));
  const before = process.cpuUsage();
  world.runUntil(virtualMs);
  const { user, system } = process.cpuUsage(before);
  return { speed: virtualMs / ((user + system) / 1000), events: world.queue.scheduled };
}

export function reportSpeed(print: (line: string) => void): boolean {
  measureSpeed(60_000);
  const { speed, events } = measureSpeed(600_000);
  print(
    `Speed: ${Math.round(speed)} virtual seconds per real second on one core (5 hosts, 6 guests, ${events} events in 600 s; wanted ${targetSpeed})`,
  );
  return speed >= targetSpeed;
}
