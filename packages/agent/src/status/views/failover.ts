import {
  type ClaimValue,
  decodeHostAdvert,
  type GuestId,
  type HostId,
  type StartObstacle,
  versionHost,
} from "@berth/claims";
import type { EnvironmentPromise } from "@berth/model";
import { storageOf } from "@berth/records/state-record";
import { stoppedOf } from "../../membership/stops.ts";
import { placementKey } from "../../policy/placement-key.ts";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { Failover } from "../items/status-items.ts";
import { memoizePerSnapshot } from "./memoize.ts";
import { reachabilityByHost } from "./reachability.ts";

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
  const [ready, unknown, obstacles]: [HostId[], HostId[], Failover["obstacles"][number][]] = [[], [], []];
  for (const { on } of hostsByClass(snapshot).get(placementKey(promise.hostClass)) ?? []) {
    const { host, isReachable, advert } = on;
    if (host === claim?.claim.owner || !isReachable) continue;
    // A drain is brief, but a cordon may last. It counts as an obstacle, so that a guest without failover is reported.
    if (advert !== undefined && decodeHostAdvert(advert).isCordoned)
      obstacles.push({ host, why: "it is cordoned", unknown: false });
    if (advert?.draining === true) continue;
    const reported = startObstacle(snapshot, host, guest);
    // Such a replica can take the guest only while its peer is up.
    const isUnmanaged = snapshot.replication
      ?.get(host)
      ?.replicas.some((each) => each.guest === guest && each.unmanaged !== undefined);
    const { why, kind }: Partial<StartObstacle> =
      reported ??
      (isUnmanaged && typeof claim?.claim.owner === "string" ? { why: "Berth does not manage its DRBD resource" } : {});
    if (why !== undefined && kind !== "unchecked") obstacles.push({ host, why, unknown: kind === "unknown" });
    else (why === undefined && reportsReadiness(snapshot, host) ? ready : unknown).push(host);
  }
  const unchecked = snapshot.recordOf?.(guest)?.extension?.unchecked;
  return { ready, unknown, obstacles, ...(unchecked && { unchecked }) };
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
