/**
 * `views-agent.ts FOLDER CONDITION` serves the real API with a full event log and a synthetic snapshot of 50 hosts and
 * 2,000 guests. It responds to each message from its parent with its CPU usage, and exits with the parent.
 */
import { join } from "node:path";
import { startApi } from "../../packages/agent/src/api/start-api.ts";
import { EventLog } from "../../packages/agent/src/core/events/event-log.ts";
import { fakeAgent } from "../support/fake-agent.ts";
import { buildSnapshot, guestAdvertEntry } from "../support/snapshot-builder.ts";

const [directory = "", condition] = process.argv.slice(2);
const hosts = Array.from({ length: 50 }, (_, index) => `h${index + 1}`);
const names = Array.from({ length: 2_000 }, (_, index) => `web${index + 1}`);
const hostOf = (index: number) => hosts[index % hosts.length] ?? "";
const silent = Object.fromEntries(hosts.slice(condition === "half silent" ? 25 : 50).map((host) => [host, 300]));
const snapshot = buildSnapshot({
  hosts,
  silent,
  guests: Object.fromEntries(names.map((name, index) => [name, condition === "none runs" ? null : hostOf(index)])),
  gossip: condition === "all twice" ? names.map((name, index) => guestAdvertEntry(hostOf(index + 1), name)) : [],
});

const eventAt = (index: number) => {
  const code = index % 2 === 0 ? "CLAIMED" : "GUEST_RESUMED";
  return { level: "info", code, guest: names[index % names.length] ?? "", text: "claim and lease are valid" } as const;
};
const log = { debug() {}, info() {}, warn() {}, error() {}, child: () => log };
const path = join(directory, "events.jsonl");
const eventLog = new EventLog({ log, path, bootId: "boot", bootMs: () => performance.now(), wallMs: Date.now });
for (let index = 0; index < 10_000; index += 1) eventLog.write(eventAt(index));
await eventLog.close();

const peerEvents = Array.from({ length: 100 }, (_, id) => ({ ...eventAt(id), id, atMs: Date.now() - 100 + id }));
const journals = new Map(hosts.slice(1).map((host) => [host, peerEvents]));
const what = {
  release: snapshot.release,
  policyDigest: snapshot.policy.digest,
  configNumber: 1,
  profile: "lan",
  degraded: [],
  cpus: 32,
  memoryKib: 2 ** 28,
  hypervisors: [],
  wallClockMs: Date.now(),
  hears: hosts.map((host) => ({ host, up: silent[host] === undefined, heardAgeMs: 100 })),
};
const facts = new Map(hosts.map((host) => [host, { what, ageMs: 100 }]));
// Create a new snapshot object for each request, as an agent does, so that memoized results are not reused.
const fake = fakeAgent(() => ({ ...snapshot, facts, journals, wallClockMs: Date.now() }));
const agent = { ...fake, events: (id = 0, sinceMs?: number) => eventLog.since(id, sinceMs) };
const config = { socketPath: join(directory, "agent.sock"), socketGroup: "", httpListen: "", httpNames: [] };
await startApi({ agent, config, log });
process.on("message", () => process.send?.(process.cpuUsage()));
process.on("disconnect", () => process.exit());
process.send?.("listens");
