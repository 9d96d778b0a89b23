/**
 * Measures the cost of heartbeats in a large fleet: `node packages/p2p/test/heartbeat-cost.ts [HOSTS] [BEAT_PEERS_MAX]
 * [SECONDS]`. All hosts run in one process, connected and idle. Prints CPU time and frames per second for each host.
 */
import { setTimeout as delay } from "node:timers/promises";
import { Fleet } from "../../../test/support/peer-fleet.ts";
import { upOf } from "./support/peer-counts.ts";

const [hosts = 24, beatPeersMax = 30, seconds = 10] = process.argv.slice(2).map(Number);
await using fleet = new Fleet({ fenceMs: 4_000, internals: () => ({ beatPeersMax }) });
for (let index = 0; index < hosts; index += 1) await fleet.add();
fleet.introduce();
const isFullyConnected = () => fleet.hosts.every(({ network }) => upOf(network) === hosts - 1);
while (!isFullyConnected()) await delay(200);
// Let the gossip meshes settle.
await measureFor(5_000);
const sent = () => fleet.hosts.reduce((sum, { network }) => sum + network.counters().sent, 0);
const suspected = () => fleet.hosts.reduce((sum, { network }) => sum + network.counters().suspected, 0);
const before = { cpu: process.cpuUsage(), sent: sent(), suspected: suspected() };
await measureFor(seconds * 1_000);
const { user, system } = process.cpuUsage(before.cpu);
const cpuShare = (user + system) / 1_000_000 / seconds / hosts;
const pauseMs = fleet.host(0).network.links?.heartbeatIntervalMs ?? 0;
console.log(
  `${hosts} hosts, a heartbeat each ${pauseMs.toFixed(0)} ms: ${(cpuShare * 100).toFixed(2)} % of a core for each host, ` +
    `${((sent() - before.sent) / seconds / hosts).toFixed(0)} frames/s, ${suspected() - before.suspected} suspicions, ` +
    `fully connected ${isFullyConnected()}, ${(process.memoryUsage().rss / 1_048_576).toFixed(0)} MiB in total`,
);

async function measureFor(ms: number): Promise<void> {
  for (const endMs = performance.now() + ms; performance.now() < endMs; ) await delay(100);
}
