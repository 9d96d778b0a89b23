/**
 * The healthy fleet of the README's picture and status output. Its state is made up, and the real API serves it. Real
 * agents would report the machine that they run on, such as a container that cannot protect the dead-man.
 */
import { join } from "node:path";
import type { RunningAgent } from "@berth/agent/api/running-agent";
import { startApi } from "@berth/agent/api/start-api";
import type { AgentSnapshot } from "@berth/agent/status/agent-snapshot";
import { profiles } from "@berth/claims";
import { FleetLoad } from "../../packages/agent/src/load/fleet-load.ts";
import {
  graphed,
  LoadHistory,
  minutesPerDay as lastMinute,
  type Sample,
} from "../../packages/agent/src/load/load-history.ts";
import { fakeAgent, recordingLog } from "../support/fake-agent.ts";
import { Random } from "../support/random.ts";
import { buildSnapshot } from "../support/snapshot-builder.ts";

const hosts = ["h1", "h2", "h3"];
const guests = [
  { name: "db1", host: "h3", cpus: 4, cpuPercent: 41, memoryGib: 16, usedGib: 12, address: "192.0.2.20" },
  { name: "mail", host: "h1", cpus: 2, cpuPercent: 6, memoryGib: 4, usedGib: 2, address: "192.0.2.25" },
  { name: "web1", host: "h1", cpus: 2, cpuPercent: 23, memoryGib: 2, usedGib: 1, address: "192.0.2.11" },
  { name: "web2", host: "h2", cpus: 2, cpuPercent: 19, memoryGib: 2, usedGib: 1, address: "192.0.2.12" },
];
const [gibKib, gibBytes] = [2 ** 20, 2 ** 30];
const [release, policyDigest, hostMemoryGib] = ["0.6.0", "3e99ec93", 64];

const guestsOn = (host: string) => guests.filter((guest) => guest.host === host);
const byHost = <Value>(value: (host: string) => Value) => new Map(hosts.map((host) => [host, value(host)]));

function exampleSnapshot(): AgentSnapshot {
  const advert = byHost((host) => ({
    load: guestsOn(host).length,
    memoryFreeKib: guestsOn(host).reduce((free, { memoryGib }) => free - memoryGib, hostMemoryGib) * gibKib,
  }));
  const base = buildSnapshot({
    hosts,
    guests: Object.fromEntries(guests.map(({ name, host }) => [name, host])),
    advert: Object.fromEntries(advert),
  });
  const profile = profiles["lan-guarded"];
  const facts = byHost((host) => ({
    ageMs: 100,
    what: {
      release,
      policyDigest,
      configNumber: 1,
      profile: profile.name,
      degraded: [],
      cpus: 16,
      memoryKib: hostMemoryGib * gibKib,
      hypervisors: [{ type: "kvm" as const, reachable: true }],
      wallClockMs: base.wallClockMs - 100,
      hears: hosts.filter((peer) => peer !== host).map((peer) => ({ host: peer, up: true, heardAgeMs: 100 })),
    },
  }));
  const clocks = { bootId: "boot", at: { bootMs: 1, monoMs: 1 } };
  return {
    ...base,
    release,
    upMs: 12 * 86_400_000,
    facts,
    claims: {
      ...base.claims,
      config: { ...base.claims.config, profile },
      voter: { active: true, liveHosts: hosts.length, quarantineMs: 0, sealed: false },
    },
    policy: { ...base.policy, digest: policyDigest },
    deadMan: {
      sign: "alive",
      heartbeat: { ...clocks, pid: 1, poll: 1, expired: false, libvirtUp: true, watchdog: "fed", degraded: [] },
    },
    readiness: byHost(() => ({ obstacles: [] })),
    guestNetworks: byHost((host) => ({
      guests: guestsOn(host).map(({ name, address }) => ({ guest: name, addresses: [address] })),
    })),
  };
}

const details = guests.map(({ name, host, cpus, cpuPercent, memoryGib, usedGib }) => ({
  name,
  host,
  active: true,
  cpu_percent: cpuPercent,
  vcpus: cpus,
  vcpus_max: cpus,
  memory_bytes: memoryGib * gibBytes,
  memory_max_bytes: memoryGib * gibBytes,
  memory_used_bytes: usedGib * gibBytes,
  disks: [],
  nics: [],
}));

/** A day in which each guest is busier during office hours, and has a burst now and then. */
function exampleLoad(): FleetLoad {
  const random = new Random(7);
  const sampled = new Map<string, LoadHistory>(
    [...hosts, ...guests.map(({ name }) => name)].map((name) => [name, new LoadHistory()]),
  );
  for (let minute = 1; minute <= lastMinute; minute += 1) {
    const samples = guests.map(({ name, cpus, cpuPercent, usedGib }, index) => {
      const burst = (minute + 17 * index) % (45 + 20 * index) < 5 ? 1.8 : 1;
      const level = burst * (0.8 + 0.4 * random.next()) * (0.65 + 0.35 * Math.cos((2 * Math.PI * minute) / lastMinute));
      const sample = {
        cpus_used: (level * cpus * cpuPercent) / 100,
        memory_used_bytes: usedGib * gibBytes,
        disk_bytes_per_second: level ** 2 * usedGib * 2 ** 21,
        iops: level ** 2 * usedGib * 70,
        network_bytes_per_second: level * (0.5 + random.next()) * cpuPercent * 2 ** 16,
      };
      sampled.get(name)?.add(minute, sample);
      return sample;
    });
    for (const host of hosts) {
      const own = samples.filter((_, index) => guests[index]?.host === host);
      const total = (field: keyof Sample) => [field, own.reduce((sum, sample) => sum + sample[field], 0)];
      sampled.get(host)?.add(minute, Object.fromEntries([...graphed, "iops" as const].map(total)));
    }
  }
  const call = async (host: string, name: string, { minutes }: { minutes: number }) => {
    const read = (of: string) => sampled.get(of)?.[name === "loadUsage" ? "usage" : "series"](lastMinute, minutes);
    const items = guestsOn(host).map(({ name: guest }) => ({
      guest,
      ageMinutes: 0,
      usage: read(guest),
      series: read(guest),
    }));
    return { cpus: 16, memoryBytes: hostMemoryGib * gibBytes, host: read(host), guests: items };
  };
  return new FleetLoad({ rpc: { call: call as never } });
}

/** Serves the API of h1 on a socket in `directory`. */
export async function serveExampleFleet(directory: string) {
  const socketPath = join(directory, "agent.sock");
  const agent: RunningAgent = {
    ...fakeAgent(exampleSnapshot),
    details: { of: async () => details },
    load: exampleLoad(),
  };
  const config = { socketPath, socketGroup: "", httpListen: "", httpNames: [] };
  const api = await startApi({ agent, config, log: recordingLog().log });
  return { socketPath, close: () => api.close() };
}
