/**
 * One host of the claim benchmark: `node fleet-claim-host.ts STATE_DIR COUNT`. It runs the protocol with real libp2p,
 * synced store writes, both clocks and the dead-man's file, but without the rest of the agent, so that policy
 * evaluation cannot disturb the measurement. It claims COUNT guests sequentially and writes the times to
 * STATE_DIR/times.json. A claim is timed from sending PREPARE until this host learns that a majority has persisted the
 * claim.
 */

import { randomBytes } from "node:crypto";
import { EventEmitter } from "node:events";
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { HostEvents } from "@berth/agent/core/host-context";
import { ProtocolLoop } from "@berth/agent/core/protocol-loop";
import { type Action, createHost, type DurableRecord, type GuestObservation, type PromisedGuest } from "@berth/claims";
import { openDeadManLink } from "@berth/dead-man/file-link";
import { openFleetHome } from "@berth/fleet/membership/fleet-home";
import { peersOf } from "@berth/fleet/membership/member-readings";
import { openRecordStore } from "@berth/fleet/store/open-record-store";
import { loadHostKey } from "@berth/p2p/identity/host-key";
import { createPeerNetwork } from "@berth/p2p/libp2p-network";
import { openHostClock, readBootId } from "@berth/runtime/clock/host-clock";
import { until } from "../support/until.ts";
import type { ClaimRun, ClaimTimes } from "./fleet-claim.ts";

const [stateDir = "", count = "0"] = process.argv.slice(2);
const home = openFleetHome(stateDir);
const bootId = readBootId();
const store = await openRecordStore(join(stateDir, "store"));
const [clock, key] = await Promise.all([openHostClock(), loadHostKey(stateDir)]);
const network = createPeerNetwork({
  fleet: home.fleet,
  self: home.self,
  key,
  listen: home.listen,
  mdns: false,
  members: peersOf(home.members.members, {}),
  fenceMs: home.founding.profile.fenceMs,
  log: ({ code, text }) => console.log(code, text),
});
const machine = createHost({
  host: home.self,
  fleet: home.fleet,
  hypervisor: true,
  seed: randomBytes(4).readUInt32LE(),
});
const prepared = new Map<string, number>();
const promisedMs = new Map<string, number>();
const recordFirst = (times: Map<string, number>, guest: string) => {
  if (!times.has(guest)) times.set(guest, performance.now());
};
const send = network.send.bind(network);
network.send = (host, message) => {
  // The message to the local voter bypasses the network, but is sent at the same time.
  if (message.kind === "prepare") for (const guest of message.guests) recordFirst(prepared, guest);
  if (message.kind === "accept") for (const { guest } of message.values) recordFirst(promisedMs, guest);
  return send(host, message);
};
const writes: number[] = [];
const timedStore = {
  put: async (batch: readonly DurableRecord[]) => {
    const began = performance.now();
    await store.put(batch);
    writes.push(performance.now() - began);
  },
};
const claimed = new Map<string, number>();
const observed = new Map<string, GuestObservation>();
const events = new EventEmitter<HostEvents>();
const link = openDeadManLink("/run/berth", bootId);
// The lease extender is stubbed out, so that only ordinary renewals keep the lease.
const keeper = { send: () => {}, takeReports: () => [], stop: async () => {} };
const loop = new ProtocolLoop({ machine, clock, store: timedStore, link, extender: keeper, network, events });
// A fake hypervisor that completes every action immediately.
events.on("action", (action) => setImmediate(() => performAction(action)));
events.on("protocol-note", ({ code, guest, text }) => {
  if (code === "CLAIMED" && guest !== undefined) claimed.set(guest, performance.now());
  else console.log(code, text);
});
events.on("fatal", (error) => {
  console.log(error);
  process.exit(1);
});

function performAction(action: Action): void {
  const { guest } = action;
  const state = action.kind === "resume" ? "running" : action.kind === "destroy" ? "off" : "paused";
  observed.set(guest, { guest, uuid: uuidOf(guest), state, process: { pid: 1, startTicks: 1 } });
  loop.handle({ kind: "act-done", act: action, outcome: "done" });
  loop.handle({ kind: "observed", guests: [...observed.values()] });
}

function uuidOf(guest: string): string {
  return `be570000-0000-4000-8000-${Buffer.from(guest).toString("hex").padStart(12, "0").slice(-12)}`;
}

function promised(name: string): PromisedGuest {
  return {
    guest: name,
    uuid: uuidOf(name),
    mode: "quorum",
    onIsolated: { kind: "pause" },
    wanted: "running",
    keep: "longest_running",
    placementKey: "any",
    classMatch: true,
    eligible: true,
    memoryKib: 1024,
  };
}

network.onMessage((from, message) => loop.handle({ kind: "message", from, message }));
network.onPeerUp(({ host }) => loop.handle({ kind: "peer-connected", host }));
const nonce = randomBytes(16).toString("hex");
loop.start({ kind: "start", durable: store.load(), bootId, config: home.founding, nonce });
await network.start();
loop.handle({ kind: "capacity", weight: 1, memoryFreeKib: 1 << 20, hypervisorUp: true });
loop.handle({ kind: "observed", guests: [] });
loop.handle({ kind: "policy", guests: [] });
setInterval(() => loop.handle({ kind: "dead-man-alive" }), 250);

if (Number(count) > 0) {
  await until(
    "all voters are reachable",
    () => machine.view(clock.now()).votersHeard === home.founding.voters.length,
    60_000,
  );
  // A newly bootstrapped voter grants no lease and answers no PREPARE until its quarantine ends.
  await until("this host holds a lease", () => machine.view(clock.now()).leaseRemainingMs > 0, 60_000);
  const guests: PromisedGuest[] = [];
  const claims: ClaimTimes[] = [];
  const cpuBefore = process.cpuUsage();
  writes.length = 0;
  for (let index = 0; index < Number(count); index += 1) {
    const name = `guest-${index}`;
    guests.push(promised(name));
    loop.handle({ kind: "policy", guests });
    await until(`${name} is claimed`, () => claimed.has(name), 30_000, 1);
    const prepareMs = prepared.get(name) ?? Number.NaN;
    const acceptSentMs = promisedMs.get(name) ?? Number.NaN;
    const claimedMs = claimed.get(name) ?? Number.NaN;
    claims.push({ promiseMs: acceptSentMs - prepareMs, acceptMs: claimedMs - acceptSentMs });
    await until(`${name} runs`, () => observed.get(name)?.state === "running", 30_000, 1);
  }
  const { user, system } = process.cpuUsage(cpuBefore);
  const run: ClaimRun = { claims, writes, cpuMs: (user + system) / 1000 };
  writeFileSync(join(stateDir, "times.new"), JSON.stringify(run));
  renameSync(join(stateDir, "times.new"), join(stateDir, "times.json"));
}
