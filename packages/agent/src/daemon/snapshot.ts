import { managedPlaces } from "@berth/runtime/config/managed-place";
import { release } from "../core/release.ts";
import type { AgentSnapshot, RolloutSnapshot } from "../status/agent-snapshot.ts";
import type { Services } from "./services.ts";

/** A push polls this part until every host follows it. Unlike the whole, its cost does not grow with the guests. */
export function takeRolloutSnapshot({ home, membership, network, rollout }: Services): RolloutSnapshot {
  return { self: home.self, members: membership.members, peers: network.members(), rollout: rollout.view };
}

/** Copies the agent's state without waiting for anything. */
export function takeSnapshot(services: Services, startedMs: number): AgentSnapshot {
  const { home, clock, ownership, network, policy, domains, deadMan, guests, peerStatus } = services;
  const nowMs = clock.now().bootMs;
  const age = (bootMs: number) => Math.max(0, nowMs - bootMs);
  const { observation, problem } = domains;
  const { sign, heartbeat } = deadMan;
  const { lastReport } = services.reconciler;
  const { space } = services.diskSpace;
  return {
    fleet: home.fleet,
    ...takeRolloutSnapshot(services),
    release,
    wallClockMs: Date.now(),
    upMs: age(startedMs),
    claims: ownership.view(),
    policy: policy.inForce,
    deadMan: { sign, ...(heartbeat && { heartbeat }) },
    degraded: services.health.degraded,
    leaseChannel: services.leaseChannel.state,
    portFaults: services.ports.faults,
    clockSkew: peerStatus.clockSkew.confirmed(),
    counters: network.counters(),
    facts: new Map(
      [...peerStatus.facts.all()].map(([host, { what, ageMs }]) => {
        const hypervisorDownMs = peerStatus.hypervisorDownMs(host);
        return [host, { what: what.facts, ageMs, ...(hypervisorDownMs !== undefined && { hypervisorDownMs }) }];
      }),
    ),
    gossip: ownership.gossip().map(({ entry, ageMs }) => ({ what: entry, ageMs })),
    ...(observation && { observation: { what: observation.what, ageMs: age(observation.bootMs) } }),
    ...(problem !== undefined && { hypervisorProblem: problem }),
    ...(lastReport && { lastPass: lastReport }),
    acts: [...guests.actions].map(([act, bootMs]) => ({ what: act, ageMs: age(bootMs) })),
    draining: services.operations.draining,
    jobs: services.jobs.list.open,
    moves: () => services.moves.items,
    places: managedPlaces(services.config),
    troubles: peerStatus.problems.values(),
    ...peerStatus.snapshotReports(),
    guestNetworks: services.guestNetworks.replicated.values(),
    readiness: services.readinessService.reports(),
    stores: services.stores.reports(),
    replication: services.replication.reports(),
    journals: new Map(peerStatus.eventFeed.received),
    failingReceivers: services.notifier.failing,
    pools: new Map([...services.pools.declared].map(([name, { pool }]) => [name, pool])),
    space: services.spaceMonitor.replicated.values(),
    backups: services.backupScheduler.replicated.values(),
    drawbacks: services.drawbacks.drawbacks,
    storedOrders: services.operations.storedOrders.waiting,
    recordOf: (guest) => services.startCheck.recordOf(guest),
    protectionOf: (guest) => services.fencing.describe(guest),
    canPowerOff: (host) => services.fencing.canPowerOff(host),
    needsConfirmation: (guest, from) => services.fencing.needsOperator(guest, from),
    books: () => ownership.placement(),
    ...(space && { stateDisk: space }),
  };
}
