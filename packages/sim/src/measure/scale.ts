import type { Message } from "@berth/claims";
import { World } from "../world/world.ts";
import { largeFleet } from "./growth.ts";

export interface ScalePhase {
  readonly event: string;
  /** Virtual time until every guest ran. */
  readonly ms: number;
  /** What one voter received in that time, without signatures, heartbeats and the peers' status. */
  readonly messages: number;
  readonly bytes: number;
  /** All violations so far, and the guests that stayed off or stopped on a healthy host. */
  readonly faults: readonly string[];
}

const limitMs = 300_000;

/** Starts a fleet whose guests have state records, and cuts the power of one voter and then of a tenth of the hosts. */
export function* measureScale(
  hosts: number,
  count: number,
  bytesOf: (message: Message) => number,
): Generator<ScalePhase> {
  const spec = largeFleet(hosts, count);
  const data = { storage: "shared", firmware: false } as const;
  const guests = spec.guests.map((guest) => ({ ...guest, comesLater: false, data }));
  const faults: string[] = [];
  let [running, messages, bytes] = [0, 0, 0];
  const receive = (size: number) => {
    messages += 1;
    bytes += size;
  };
  const world = new World(
    { ...spec, guests },
    {
      steadyHypervisors: true,
      onMessage: (to, message) => to === 0 && receive(bytesOf(message)),
      onNotice: (to, notice) => to === 0 && receive(JSON.stringify(notice).length),
    },
  );
  world.oracle.onExecution = (guest, node, executing) => {
    running += executing ? 1 : -1;
    if (!executing && world.machineAt(node).powered) faults.push(`${guest} stopped on a healthy host`);
  };
  const rack = world.machines.slice(-Math.ceil(hosts / 10));
  const events = { "cold start": [], "a voter dies": [world.machineAt(1)], [`a rack of ${rack.length} dies`]: rack };
  for (const [event, victims] of Object.entries(events)) {
    const fromMs = world.queue.nowMs;
    [messages, bytes] = [0, 0];
    for (const machine of victims) machine.addOffReason(1);
    for (let ms = 0; running < count && ms < limitMs; ms += 100) world.runUntil(fromMs + ms);
    if (running < count) faults.push(`${event}: ${count - running} guests stayed off`);
    const result = { event, ms: world.queue.nowMs - fromMs, messages, bytes };
    world.runUntil(world.queue.nowMs + 2_000);
    yield { ...result, faults: [...faults, ...world.oracle.violations.map(({ text }) => text)] };
  }
}
