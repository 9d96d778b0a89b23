/** The snapshot that a simulated agent gives to the validation of commands. Reports that no host sends are empty. */
import type { AgentSnapshot } from "@berth/agent/status/agent-snapshot";
import type { PromisedGuest } from "@berth/claims";
import type { GuestPromise } from "@berth/model";
import type { FleetMember } from "@berth/p2p/member-document";
import type { MemberStatus } from "@berth/p2p/peer-network";
import { protocolFeatures } from "@berth/p2p/transport/protocol-names";
import type { AgentProcess } from "../host/agent-process.ts";
import type { Machine } from "../host/machine.ts";
import { voterOf } from "../oracle/stored-identity.ts";
import type { Fleet } from "./fleet.ts";
import { memberList } from "./policy.ts";

export function snapshotOf(fleet: Fleet, machine: Machine, { core, policy }: AgentProcess): AgentSnapshot {
  const now = machine.now();
  const claims = core.view(now);
  const members = memberList(fleet.spec, fleet.machines).map(({ host, hypervisor }): FleetMember => {
    const listed = fleet.machineNamed(host);
    const role = claims.config.voters.some((voter) => voter.host === host) ? "voter" : "member";
    return { hostId: host, peerId: host, addresses: [], role, hypervisor, disk: (listed && voterOf(listed)) ?? host };
  });
  return {
    fleet: "sim",
    self: machine.identity,
    release: "sim",
    wallClockMs: Math.round(fleet.queue.nowMs),
    upMs: now.bootMs,
    claims,
    gossip: core.gossipEntries(now).map(({ entry, ageMs }) => ({ what: entry, ageMs })),
    policy: {
      generation: policy === undefined ? 0 : 1,
      digest: "",
      files: [],
      promises: policy?.filter(({ guarded }) => guarded !== true).map(promiseOf) ?? [],
      guarded: policy?.filter(({ guarded }) => guarded === true).map(promiseOf) ?? [],
      classes: new Set(),
      diagnostics: [],
      bad: machine.isPolicyBroken,
    },
    members: { fleet: "sim", number: 1, fleetKey: "", rotations: [], members, signature: "" },
    peers: peersOf(fleet, machine, members),
    deadMan: { sign: machine.deadMan === undefined ? "absent" : machine.deadMan.halted ? "silent" : "alive" },
    ...(!machine.hypervisor.libvirtdUp && { hypervisorProblem: "libvirtd is down" }),
    draining: claims.drainTerms !== undefined,
    degraded: [],
    counters: {} as AgentSnapshot["counters"],
    facts: new Map(),
    watchdogs: new Map(),
    acts: [],
  };
}

/** A failure is detected at once. Real detection takes seconds, during which every fencing command is refused. */
function peersOf(fleet: Fleet, machine: Machine, members: readonly FleetMember[]): MemberStatus[] {
  const reached = fleet.reachedBy(machine);
  return members
    .filter(({ hostId }) => hostId !== machine.identity)
    .map((member) => {
      const isMember = ({ identity }: Machine): boolean => identity === member.hostId;
      const status = { member, stateAgeMs: 0, features: protocolFeatures, queuedBytes: 0 };
      if (reached.some(isMember)) return { ...status, state: "up", heardAgeMs: 0, heardBy: [] };
      const others = reached.filter((peer) => fleet.reachedBy(peer).some(isMember));
      return { ...status, state: "down", heardBy: others.map(({ identity }) => identity) };
    });
}

function promiseOf({ guest, wanted, placementKey, eligible, memoryKib }: PromisedGuest): GuestPromise {
  return {
    kind: "guest",
    type: "kvm",
    name: guest,
    state: wanted === "down" ? "down" : "running",
    hostClass: placementKey,
    hostHolds: eligible,
    resources: { memoryKib },
    action: { policy: "fix", ifElapsedMinutes: 1, expireAfterMinutes: 1 },
    classes: {},
    meta: [],
    dependsOn: [],
    bundle: "sim",
    position: { file: "sim.cf", line: 1, column: 1 },
  };
}
