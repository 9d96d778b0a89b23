import type { MovePlan } from "@berth/agent/migration/calls";
import { startFakeFleet } from "./fake-agent.ts";
import { fleetSnapshot } from "./fleet-fixture.ts";

/** A fake fleet whose owners plan each move as `how` says (default: live). For balancing, h1 has all the guests. */
export async function startMigratingFleet() {
  const fleet = await startFakeFleet();
  const how: Record<string, MovePlan["how"]> = {};
  const started: object[] = [];
  const planning = { delay: async () => {} };
  const plan = async (from: string, { guest, to = from === "h1" ? "h2" : "h1" }: { guest: string; to?: string }) => {
    await planning.delay();
    const reason = how[guest] === undefined ? null : "its disk is local";
    return { guest, from, to, how: how[guest] ?? "live", reason, remedy: null, memory_bytes: 0, disk_bytes: 0 };
  };
  fleet.agent.setMoveHandler((from, call, body) => {
    if (call === "plan") return plan(from, body as { guest: string });
    started.push({ from, ...body });
    return {};
  });
  const room = { weight: 1, capacityKib: 8_000_000, freeKib: 4_000_000, closed: undefined, isHeld: false };
  const hosts = ["h1", "h2"].map((host) => ({ host, ...room, matches: new Set(["any"]), prefers: new Set<string>() }));
  const guests = ["db1", "web1"].map((guest) => ({
    guest,
    placementKey: "any",
    memoryKib: 1_000_000,
    wishes: {},
    host: "h1",
  }));
  fleet.agent.setSnapshot(fleetSnapshot({ books: () => ({ hosts, guests }) }));
  return { ...fleet, how, started, planning };
}
