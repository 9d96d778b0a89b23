import { grantMs } from "@berth/claims";
import { stoppedOf, stopsInForce } from "@berth/fleet/membership/stops";
import type { PolicyInForce } from "@berth/host-policy/policy-in-force";
import { formatPosition } from "@berth/model";
import { failedPromises } from "../../converge/pass-report.ts";
import type { AgentEvent } from "../../core/events/event-file.ts";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import { findingsOf } from "../findings/findings.ts";
import type { PeerNetworkItem, PolicyItem, StatusItem } from "../items/status-items.ts";
import { copyText, guestItems, guestItemsByName } from "./fleet-guests.ts";
import { hostItems } from "./fleet-hosts.ts";
import { holdItems } from "./holds.ts";
import { passAgeSeconds } from "./host-views.ts";
import { failoverObstacles } from "./lost-guests.ts";
import { misplacedGuests } from "./misplaced-guests.ts";
import { operationItems } from "./operations.ts";
import { reachabilityByHost, seconds, unreachableItems } from "./reachability.ts";
import { replicationItems } from "./replication.ts";
import { explainedMax, isNotRunning, obstaclesOf, obstacleText, runsNowhere } from "./runs-nowhere.ts";
import { siteStatus } from "./site-status.ts";
import { survivalItem } from "./survival.ts";
import { awaitedDisks, driftedDisks } from "./waiting-changes.ts";

/** How far back alarms are shown. `berth events` has the older ones. */
export const alarmsMs = 3_600_000;
const alarmsMax = 10;

/** @param events the events of the last {@link alarmsMs} */
export function statusItem(snapshot: AgentSnapshot, events: readonly AgentEvent[]): StatusWithFindings {
  const status = statusFacts(snapshot, events);
  const guests = guestItems(snapshot);
  const operations = operationItems(status, guests, snapshot.moves?.() ?? []);
  const [survival, findings] = [survivalItem(status, guests), findingsOf({ status, guests })];
  return { ...status, ...(operations.length > 0 && { operations }), survival, findings };
}

export type StatusWithFindings = StatusItem & Required<Pick<StatusItem, "findings">>;

function statusFacts(snapshot: AgentSnapshot, events: readonly AgentEvent[]): Omit<StatusItem, "findings"> {
  const { policy, lastPass, observation, hypervisorProblem } = snapshot;
  const reachability = reachabilityByHost(snapshot);
  const own = reachability.get(snapshot.self);
  return {
    fleet: snapshot.fleet,
    host: snapshot.self,
    release: snapshot.release,
    role: own?.member?.role ?? "unknown",
    hypervisor_host: own?.member?.hypervisor ?? true,
    up_seconds: seconds(snapshot.upMs),
    at: new Date(snapshot.wallClockMs).toISOString(),
    draining: snapshot.draining,
    ...(snapshot.claims.holds !== undefined && { holds: holdItems(snapshot) }),
    ...(snapshot.jobs?.[0] !== undefined && { jobs: snapshot.jobs }),
    ...siteStatus(snapshot),
    lease: leaseOf(snapshot),
    peers: {
      up: snapshot.peers.filter(({ state }) => state === "up").length,
      total: snapshot.peers.length,
    },
    hosts: hostItems(snapshot),
    policy: policyItem(policy),
    promises: lastPass?.counts ?? null,
    pass_age_seconds: passAgeSeconds(snapshot),
    not_kept: failedPromises(lastPass),
    not_kept_elsewhere: notKeptElsewhere(snapshot),
    drifted: driftedDisks(snapshot),
    ...(awaitedDisks(snapshot).length > 0 && { awaited_disks: awaitedDisks(snapshot) }),
    guests: guestsOf(snapshot),
    ...(replicationItems(snapshot).length > 0 && { replication: replicationItems(snapshot) }),
    dead_man: deadManOf(snapshot),
    hypervisor: {
      up: hypervisorProblem === undefined,
      ...(hypervisorProblem === undefined ? {} : { problem: hypervisorProblem }),
      age_seconds: observation === undefined ? null : seconds(observation.ageMs),
    },
    degraded: snapshot.degraded,
    ...(snapshot.leaseChannel !== undefined && { lease_channel: snapshot.leaseChannel }),
    state_disk: stateDiskOf(snapshot),
    acts: snapshot.acts.map(({ what: { guest, kind, why }, ageMs }) => ({
      guest,
      kind,
      why,
      age_seconds: seconds(ageMs),
    })),
    alarms: alarms(events),
    unheard: unreachableItems(reachability),
    troubles: problemsOf(snapshot),
    network: peerNetworkItem(snapshot),
  };
}

function leaseOf(snapshot: AgentSnapshot): StatusItem["lease"] {
  const { inc, config, leaseRemainingMs, votersHeard, votersNeeded, ballots } = snapshot.claims;
  const slow = (ballots?.slowVoters ?? []).map(({ host, answerMs }) => ({
    host,
    answer_seconds: Math.round(answerMs / 100) / 10,
  }));
  const withoutVote = config.voters
    .filter(({ host, voter }) => snapshot.members.members.some(({ hostId, disk }) => hostId === host && disk !== voter))
    .map(({ host }) => host);
  return {
    held: leaseRemainingMs > 0,
    remaining_seconds: Math.round(leaseRemainingMs / 100) / 10,
    incarnation: inc,
    voters_heard: votersHeard,
    voters_needed: votersNeeded,
    voters_total: config.voters.length,
    voters: config.voters.map(({ host }) => host),
    ...(withoutVote.length > 0 && { voters_without_vote: withoutVote }),
    ...(slow.length > 0 && { slow_voters: slow }),
    config_number: config.number,
    profile: config.profile.name,
    paused_after_seconds: config.profile.fenceMs / 1000,
    free_after_seconds: Math.round(grantMs(config.profile) / 100) / 10,
    voter: voterOf(snapshot),
  };
}

function voterOf({ claims: { voter } }: AgentSnapshot): StatusItem["lease"]["voter"] {
  if (voter === undefined) return null;
  return {
    active: voter.active,
    live_hosts: voter.liveHosts,
    quarantine_seconds: Math.ceil(voter.quarantineMs / 1000),
    sealed: voter.sealed,
  };
}

export function policyItem(policy: PolicyInForce): PolicyItem {
  const relevant = policy.diagnostics.filter(({ severity }) => severity !== "info");
  return {
    generation: policy.generation,
    digest: policy.digest,
    files: policy.files,
    since: policy.since ?? null,
    promises: policy.promises.length,
    bad: policy.bad,
    findings: relevant.map(({ severity, code, message, position, guest, disk }) => {
      return {
        severity,
        code,
        message,
        place: formatPosition(position),
        ...(guest && { guest }),
        ...(disk && { disk }),
      };
    }),
  };
}

function notKeptElsewhere(snapshot: AgentSnapshot): NonNullable<StatusItem["not_kept_elsewhere"]> {
  const reachability = reachabilityByHost(snapshot);
  return [...(snapshot.failedPromises ?? [])]
    .filter(([host]) => host !== snapshot.self && reachability.get(host)?.isReachable === true)
    .flatMap(([host, { promises }]) => promises.map((promise) => ({ host, ...promise })));
}

function guestsOf(snapshot: AgentSnapshot): StatusItem["guests"] {
  const copies = guestItems(snapshot);
  const protectedHere = snapshot.claims.guests.filter(({ phase }) => phase !== "idle");
  const stopped = stopsInForce(snapshot.claims).flatMap(({ guest: name }) => {
    const found = stoppedOf(snapshot, name);
    return found === undefined ? [] : [{ name, ...found }];
  });
  return {
    by_phase: counts(protectedHere.map(({ phase }) => phase)),
    by_state: counts(copies.filter((copy) => copy.protected).map(({ state }) => state)),
    duplicates: [...new Set(copies.filter(({ duplicate }) => duplicate).map(({ name }) => name))],
    gossip_mode: [...new Set(copies.filter(({ mode }) => mode === "gossip").map(({ name }) => name))],
    not_running: notRunning(snapshot),
    misplaced: misplacedGuests(snapshot),
    ...pinnedGuests(snapshot),
    ...(stopped.length > 0 && { stopped }),
  };
}

function counts(values: readonly string[]): Record<string, number> {
  const result: Record<string, number> = {};
  for (const value of values) result[value] = (result[value] ?? 0) + 1;
  return result;
}

function notRunning(snapshot: AgentSnapshot): StatusItem["guests"]["not_running"] {
  const missing = [...guestItemsByName(snapshot)].filter(([, items]) => isNotRunning(items));
  const obstacles = failoverObstacles(
    snapshot,
    missing.map(([name]) => name),
  );
  return missing.map(([name, items], index) => {
    const isNowhere = runsNowhere(items, snapshot);
    const isExplained = isNowhere && index < explainedMax;
    const reason = isExplained ? obstacleText(obstaclesOf(snapshot, name)) : (items[0]?.here?.reason ?? "");
    const isBlocked =
      isNowhere && snapshot.troubles?.get(items[0]?.owner ?? "")?.guests.some(({ guest }) => guest === name);
    return {
      name,
      state: items.map(copyText).join("; "),
      reason,
      is_nowhere: isNowhere,
      ...obstacles.get(name),
      ...(isBlocked && { is_start_blocked: true }),
    };
  });
}

function problemsOf(snapshot: AgentSnapshot): StatusItem["troubles"] {
  const reachability = reachabilityByHost(snapshot);
  return [...(snapshot.troubles ?? [])].flatMap(([host, troubles]) =>
    reachability.get(host)?.isReachable === true
      ? troubles.host.map((text, index) => ({
          host,
          text,
          ...(troubles.hostCodes && { code: troubles.hostCodes[index] }),
        }))
      : [],
  );
}

function deadManOf({ deadMan }: AgentSnapshot): StatusItem["dead_man"] {
  const { sign, heartbeat } = deadMan;
  return {
    sign,
    pid: heartbeat?.pid ?? null,
    expired: heartbeat?.expired ?? null,
    hypervisor_up: heartbeat?.libvirtUp ?? null,
    watchdog: heartbeat?.watchdog ?? null,
    degraded: heartbeat?.degraded ?? [],
  };
}

function stateDiskOf({ stateDisk }: AgentSnapshot): StatusItem["state_disk"] {
  if (stateDisk === undefined) return null;
  const { freeBytes, totalBytes, problem } = stateDisk;
  return { free_bytes: freeBytes, total_bytes: totalBytes, ...(problem === undefined ? {} : { problem }) };
}

function alarms(events: readonly AgentEvent[]): StatusItem["alarms"] {
  const recent = events.filter(({ level }) => level === "alarm");
  const groups = Map.groupBy(recent.reverse(), ({ code, text }) => `${code} ${text}`);
  return [...groups.values()]
    .slice(0, alarmsMax)
    .flatMap(([newest, ...older]) => (newest === undefined ? [] : [{ ...newest, times: older.length + 1 }]));
}

function peerNetworkItem({ peers, clockSkew = [], portFaults = [] }: AgentSnapshot): PeerNetworkItem {
  const named = peers.map((status) => ({ ...status, peer: status.member.hostId }));
  return {
    paths: named.flatMap(({ peer, paths = [] }) => paths.map((path) => ({ peer, ...path }))),
    black_holes: named.flatMap(({ peer, blackHoles = [] }) => blackHoles.map((hole) => ({ peer, ...hole }))),
    flapping: named.flatMap(({ peer, flapping = [] }) =>
      flapping.map(({ address, count, withinMs }) => ({ peer, address, count, within_seconds: withinMs / 1_000 })),
    ),
    clock_skew: named.flatMap(({ peer, state }) => {
      const offsetMs = clockSkew.find(({ host }) => host === peer)?.offsetMs;
      return offsetMs === undefined || state !== "up" ? [] : [{ peer, offset_seconds: Math.round(offsetMs / 1_000) }];
    }),
    ...(portFaults.length > 0 && {
      ports: portFaults.map(({ isFirewall, ...fault }) => ({ ...fault, firewall: isFirewall })),
    }),
  };
}

function pinnedGuests({ claims }: AgentSnapshot): Pick<StatusItem["guests"], "pinned"> {
  const pinned = claims.guests.flatMap(({ guest: name, pinnedTo: host }) => (host === undefined ? [] : { name, host }));
  return claims.usesPins || pinned.length > 0 ? { pinned } : {};
}
