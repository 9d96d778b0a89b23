import {
  advertisedConditions,
  type ClaimValue,
  type GuestId,
  type HostId,
  obstacleTo,
  readinessConditions,
  type StartObstacle,
  versionHost,
} from "@berth/claims";
import { stoppedOf } from "@berth/fleet/membership/stops";
import { placementKey } from "@berth/host-policy/placement-key";
import type { EnvironmentPromise } from "@berth/model";
import { storageOf } from "@berth/records/state-record";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { Failover } from "../items/status-items.ts";
import { memoizePerSnapshot } from "./memoize.ts";
import { type Reachability, reachabilityByHost } from "./reachability.ts";

interface Subject {
  readonly guest: GuestId;
  readonly promise: EnvironmentPromise | undefined;
  readonly claim: { readonly claim: ClaimValue } | undefined;
}

const obstaclesByHost = memoizePerSnapshot(
  ({ readiness = new Map() }: AgentSnapshot): ReadonlyMap<HostId, ReadonlyMap<GuestId, StartObstacle>> => {
    const byGuest = (obstacles: readonly StartObstacle[]) => new Map(obstacles.map((each) => [each.guest, each]));
    return new Map([...readiness].map(([host, { obstacles }]) => [host, byGuest(obstacles)]));
  },
);

const hostsByClass = memoizePerSnapshot((snapshot: AgentSnapshot) => {
  const offers = [...reachabilityByHost(snapshot).values()].flatMap((on) =>
    (on.advert?.matches ?? []).map((key) => ({ key, on })),
  );
  return Map.groupBy(offers, ({ key }) => key);
});

const hostConditions = memoizePerSnapshot(({ advert }: Reachability) => advertisedConditions(advert));

/** The guests for which any host reports an obstacle or a replica that Berth does not manage. */
const guestsWithObstacles = memoizePerSnapshot(
  ({ readiness, replication }: AgentSnapshot): ReadonlySet<GuestId> =>
    new Set([
      ...[...(readiness?.values() ?? [])].flatMap(({ obstacles }) => obstacles.map(({ guest }) => guest)),
      ...[...(replication?.values() ?? [])].flatMap(({ replicas }) =>
        replicas.filter(({ unmanaged }) => unmanaged !== undefined).map(({ guest }) => guest),
      ),
    ]),
);

/** All other guests of one class and owner share their result, so that a large fleet does not judge every pair. */
const sharedResults = memoizePerSnapshot((_: AgentSnapshot) => new Map<string, Map<HostId | null, Failover>>());

export function startObstacle(snapshot: AgentSnapshot, host: HostId, guest: GuestId): StartObstacle | undefined {
  return obstaclesByHost(snapshot).get(host)?.get(guest);
}

export function reportsReadiness(snapshot: AgentSnapshot, host: HostId): boolean {
  return obstaclesByHost(snapshot).has(host);
}

/** Returns undefined if the guest is stopped or this host's policy does not want it to run. */
export function failoverOf({ guest, promise, claim }: Subject, snapshot: AgentSnapshot): Failover | undefined {
  if (promise === undefined || promise.state === "down" || promise.state === "delete") return undefined;
  if (stoppedOf(snapshot, guest) !== undefined) return undefined;
  const [key, owner] = [placementKey(promise.hostClass), claim?.claim.owner ?? null];
  const failover = guestsWithObstacles(snapshot).has(guest)
    ? judgeHosts(guest, key, owner, snapshot)
    : sharedResult(guest, key, owner, snapshot);
  const unchecked = snapshot.recordOf?.(guest)?.extension?.unchecked;
  return unchecked ? { ...failover, unchecked } : failover;
}

function sharedResult(guest: GuestId, key: string, owner: HostId | null, snapshot: AgentSnapshot): Failover {
  const byOwner = sharedResults(snapshot).get(key) ?? new Map<HostId | null, Failover>();
  const failover = byOwner.get(owner) ?? judgeHosts(guest, key, owner, snapshot);
  sharedResults(snapshot).set(key, byOwner.set(owner, failover));
  return failover;
}

function judgeHosts(guest: GuestId, key: string, owner: HostId | null, snapshot: AgentSnapshot): Failover {
  const [ready, unknown, obstacles]: [HostId[], HostId[], Failover["obstacles"][number][]] = [[], [], []];
  for (const { on } of hostsByClass(snapshot).get(key) ?? []) {
    const { host, isReachable } = on;
    if (host === owner || !isReachable) continue;
    const found = startObstacle(snapshot, host, guest) ?? (owner ? unmanagedReplica(snapshot, host, guest) : undefined);
    const conditions = found ? { ...hostConditions(on), ...readinessConditions(found) } : hostConditions(on);
    const obstacle = obstacleTo("failover", conditions);
    if (obstacle === undefined) (found === undefined && reportsReadiness(snapshot, host) ? ready : unknown).push(host);
    else if (conditions.cordoned) obstacles.push({ host, why: "it is cordoned", unknown: false });
    else if (obstacle === "hypervisor")
      obstacles.push({ host, why: "its hypervisor is not responding", unknown: false });
    else if (obstacle === "draining") obstacles.push(drainObstacle(host, snapshot));
    else if (found) obstacles.push({ host, why: found.why, unknown: obstacle === "unknown" });
  }
  return { ready, unknown, obstacles };
}

function drainObstacle(host: HostId, { drains }: AgentSnapshot): Failover["obstacles"][number] {
  if (drains?.get(host)?.isLong !== true) return { host, why: "it is drained", unknown: false, temporary: true };
  return { host, why: "it has been drained for hours; `berth undrain` ends that", unknown: false };
}

/** A replica that Berth does not manage can take the guest only while its peer is up. */
function unmanagedReplica({ replication }: AgentSnapshot, host: HostId, guest: GuestId): StartObstacle | undefined {
  const isUnmanaged = replication
    ?.get(host)
    ?.replicas.some((each) => each.guest === guest && each.unmanaged !== undefined);
  return isUnmanaged ? { guest, why: "Berth does not manage its DRBD resource" } : undefined;
}

/** Returns the last host of a guest without an owner, if only that host is known to have the guest's data. */
export function soleDataHost({ guest, promise, claim }: Subject, snapshot: AgentSnapshot): HostId | undefined {
  const record =
    typeof claim?.claim.owner === "string" || promise?.state === "delete" ? undefined : snapshot.recordOf?.(guest);
  if (record === undefined) return undefined;
  const images = [...storageOf(record), ...(record.extension?.bases ?? []).filter(({ isWritten }) => isWritten)];
  if (images.every(({ shared }) => shared)) return undefined;
  const home = snapshot.members.members.find(({ hostId }) => versionHost(hostId) === record.host)?.hostId;
  // A directory that the home exports looks local there. Hosts check only the guests that policy wants to run.
  const others =
    promise === undefined || promise.state === "down"
      ? []
      : hostsByClass(snapshot).get(placementKey(promise.hostClass));
  const isReady = (host: HostId) =>
    reportsReadiness(snapshot, host) && startObstacle(snapshot, host, guest) === undefined;
  return others?.some(({ on }) => on.host !== home && isReady(on.host)) ? undefined : home;
}
