/**
 * The healthy fleet of the README's picture and status output. Its state is made up, and the real API serves it. Real
 * agents would report the machine that they run on, such as a container that cannot protect the dead-man.
 */
import { join } from "node:path";
import type { RunningAgent } from "@berth/agent/api/running-agent";
import { startApi } from "@berth/agent/api/start-api";
import type { AgentSnapshot } from "@berth/agent/status/agent-snapshot";
import { profiles } from "@berth/claims";
import { fakeAgent, recordingLog } from "../support/fake-agent.ts";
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
  const profile = profiles["lan-watchdog"];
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

/** Serves the API of h1 on a socket in `directory`. */
export async function serveExampleFleet(directory: string) {
  const socketPath = join(directory, "agent.sock");
  const agent: RunningAgent = { ...fakeAgent(exampleSnapshot), details: { of: async () => details } };
  const config = { socketPath, socketGroup: "", httpListen: "", httpNames: [] };
  const api = await startApi({ agent, config, log: recordingLog().log });
  return { socketPath, close: () => api.close() };
}
