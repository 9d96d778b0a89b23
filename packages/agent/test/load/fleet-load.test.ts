/** Real samplers and calls, with scripted clocks and guests. */
import type { GuestCounters, Hypervisor } from "@berth/drivers/hypervisor";
import type { ObservedDomain } from "@berth/model";
import { expect, test } from "vitest";
import { fakeAgent } from "../../../../test/support/fake-agent.ts";
import { buildSnapshot } from "../../../../test/support/snapshot-builder.ts";
import { createAgentMetrics } from "../../src/api/agent-metrics.ts";
import { RecentLoad } from "../../src/api/page/recent-load.ts";
import { DomainState } from "../../src/core/observed-domains.ts";
import { createPeerRpc } from "../../src/core/peer-rpc.ts";
import { FleetLoad } from "../../src/load/fleet-load.ts";
import { loadCalls } from "../../src/load/load-calls.ts";
import { LoadSampler } from "../../src/load/load-sampler.ts";

function sampledHost(self: string, sampleLoad = true) {
  const network = { self, members: () => [], onPeerUp: () => () => {}, onPeerDown: () => () => {} };
  const rpc = createPeerRpc({ ...network, sendNotice: () => ({ kind: "queued" }) }, loadCalls);
  const domains = new DomainState();
  domains.observation = { what: { domains: [], networks: [] }, bootMs: 0 };
  const totals = new Map<string, GuestCounters>();
  const hypervisor = { guestCounters: async () => new Map(totals) } as unknown as Hypervisor;
  let bootMs = 0;
  const clock = { now: () => ({ bootMs, monoMs: bootMs }) };
  const sampler = new LoadSampler({
    rpc,
    clock,
    domains,
    agent: { sampleLoad },
    hypervisors: { calm: async () => hypervisor },
  });
  /** Lets minutes pass in which each guest keeps this many CPUs busy, and writes 1 KiB in two requests a second. */
  async function pass(minutes: number, guests: Record<string, number> = {}, run = 1) {
    const active = Object.keys(guests).map((name) => ({ name, uuid: `uuid-${name}`, state: "running", run }));
    domains.byName = new Map(active.map((domain) => [domain.name, domain as ObservedDomain]));
    for (let minute = 0; minute < minutes; minute += 1) {
      bootMs += 60_000;
      for (const [name, cpus] of Object.entries(guests)) {
        const { cpuSeconds = 0, writes = 0, writtenBytes = 0 } = totals.get(name) ?? {};
        const disk = { reads: 0, readBytes: 0, writes: writes + 120, writtenBytes: writtenBytes + 60 * 1024 };
        totals.set(name, { cpuSeconds: cpuSeconds + 60 * cpus, memoryBytes: 2 ** 20, ...disk });
      }
      await sampler.sample();
    }
  }
  return { rpc, sampler, pass };
}

function sampledFleet(silent: Record<string, number> = {}, isOnAtH2 = true) {
  const hosts = { h1: sampledHost("h1"), h2: sampledHost("h2", isOnAtH2) };
  const calls: string[] = [];
  const load = new FleetLoad({
    rpc: {
      call: (host, call, body) => {
        calls.push(call);
        return hosts[host as keyof typeof hosts].rpc.call(host, call, body);
      },
    },
  });
  return { ...hosts, load, calls, snapshot: buildSnapshot({ hosts: ["h1", "h2"], guests: {}, silent }) };
}

/** db ran on h1 until ten minutes ago, and on h2 since. */
async function afterMove() {
  const fleet = sampledFleet();
  await Promise.all([fleet.h1.pass(21, { db: 1, web: 0.5 }), fleet.h2.pass(21)]);
  await Promise.all([fleet.h1.pass(10, { web: 0.5 }), fleet.h2.pass(10, { db: 3 })]);
  return fleet;
}

test("the last minute has each guest's rates, the busiest first, and each host the sums of its guests", async () => {
  const { load, snapshot } = await afterMove();
  const traffic = { disk_bytes_per_second: 1024, iops: 2, network_bytes_per_second: null };
  expect(await load.list(snapshot, 1)).toMatchObject({
    partial: false,
    items: [
      { name: "db", host: "h2", cpus_used: 3, memory_used_bytes: 2 ** 20, ...traffic },
      { name: "web", host: "h1", cpus_used: 0.5 },
    ],
    hosts: [
      { name: "h1", guests: 1, ...traffic },
      { name: "h2", guests: 1, ...traffic },
    ],
  });
});

test("a guest that has moved has one item and one graph from both hosts, and rests for an hour", async () => {
  const { load, snapshot, h1, h2 } = await afterMove();
  expect((await load.list(snapshot, 60)).items[0]).toMatchObject({
    name: "db",
    host: "h2",
    minutes: 30,
    cpus_used_peak: 3,
  });
  const { guestSeries } = await new RecentLoad(load).of(snapshot, "hour", ["db"], 5_000);
  expect(guestSeries.get("db")?.cpus_used.slice(-12)).toEqual([1, 1, null, ...Array(9).fill(3)]);
  expect(Object.fromEntries((await load.measured(snapshot)).guests)).toEqual({
    db: { host: "h2", used: 3, hasMoved: true },
    web: { host: "h1", used: 0.5, hasMoved: false },
  });
  for (const [minutes, hasMoved] of [[49, true] as const, [1, false] as const]) {
    await Promise.all([h1.pass(minutes), h2.pass(minutes, { db: 3 })]);
    expect((await load.measured(snapshot)).guests.get("db")?.hasMoved).toBe(hasMoved);
  }
});

test("a restarted guest has no rate for that minute, and a guest is forgotten after a day", async () => {
  const { load, snapshot, h1 } = sampledFleet();
  await h1.pass(3, { db: 1 });
  await h1.pass(1, { db: 1 }, 2);
  expect((await load.list(snapshot, 1)).items).toMatchObject([{ name: "db", cpus_used: null, iops: null }]);
  await h1.pass(1_400);
  expect((await load.list(snapshot, 1_440)).items).toMatchObject([{ name: "db", cpus_used: 1 }]);
  await h1.pass(40);
  expect((await load.list(snapshot, 1_440)).items).toEqual([]);
});

test.each([
  ["is unreachable", sampledFleet({ h2: 42 }), "h2 unreachable 42s"],
  ["does not sample", sampledFleet({}, false), "sample_load is off there"],
])("a host that %s is listed without figures", async (_title, { load, snapshot, h1, h2 }, reason) => {
  await Promise.all([h1.pass(2), h2.pass(2, { db: 1 })]);
  expect(await load.list(snapshot, 1)).toMatchObject({
    partial: true,
    unreachable: [{ host: "h2", reason }],
    hosts: [
      { name: "h1", guests: 0 },
      { name: "h2", cpus: null, cpus_used: null, guests: null },
    ],
    items: [],
  });
  expect([...(await load.measured(snapshot)).hosts.keys()]).toEqual(["h1"]);
});

test("many requests for the page ask each host once", async () => {
  const { load, snapshot, calls } = await afterMove();
  const recent = new RecentLoad(load);
  const pages = await Promise.all(Array.from({ length: 20 }, () => recent.of(snapshot, "day", ["db", "web"], 5_000)));
  expect(pages.map(({ guestSeries }) => guestSeries.size)).toEqual(Array(20).fill(2));
  expect(calls.sort()).toEqual(["loadSeries", "loadSeries", "loadUsage", "loadUsage"]);
});

test("the metrics have the counters of the guests that are active", async () => {
  const { sampler, pass } = sampledHost("h1");
  const metrics = createAgentMetrics({ ...fakeAgent(), loadSampler: sampler });
  await pass(2, { db: 0.5 });
  await metrics.text();
  const text = await metrics.text();
  expect(text).toContain('berth_guest_cpu_seconds_total{domain="db",uuid="uuid-db"} 60\n');
  expect(text).toContain('berth_guest_disk_operations_total{domain="db",uuid="uuid-db",direction="write"} 240\n');
  expect(text).toMatch(/^berth_host_cpu_seconds_total\{mode="busy"\} [1-9]/m);
  await pass(1);
  expect(await metrics.text()).not.toContain('domain="db"');
});
