import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { DiskLocation, ReplicationState, StorageBackend, StorageHost } from "../backend.ts";
import { type DrbdResource, drbdConfig } from "../drbd/config.ts";
import { DrbdReplica } from "../drbd/replica.ts";
import {
  linkTimeoutSeconds,
  type RunningOptions,
  unsafeSettings,
  unwiseSettings,
  usesQuorum,
} from "../drbd/settings.ts";
import { type DrbdVolumeStatus, replicationState } from "../drbd/status.ts";
import { readAttribute } from "../kernel-files.ts";
import { deviceIdentity } from "./identities.ts";

export const drbd: StorageBackend = {
  name: "drbd",
  title: "DRBD",
  notes:
    "Berth [promotes the current replica](drbd.md) if the resource is set up for that, and disconnects the old host first. LVM on top of DRBD does not fail over.",
  shared: true,
  locksReachPeers: false,
  // A write reaches the peer only over a connection, and the peer is promoted only while disconnected or after this
  // host's demotion.
  writesOutliveQemu: false,
  detects: (location) => minorOf(location) !== undefined,

  identity(location) {
    const resource = resourceOf(location);
    if (typeof resource === "string" || isStacked(location)) return deviceIdentity(location);
    return `drbd ${pairName(resource)} ${resource.volumes.get(minorOf(location) ?? -1)}`;
  },

  /** The identity names all nodes, but LINSTOR adds and removes nodes while the data stays. */
  aliases(location) {
    const resource = resourceOf(location);
    if (typeof resource === "string" || isStacked(location)) return [];
    return resource.replicas.map(
      (node) => `drbd ${resource.name} on ${node} ${resource.volumes.get(minorOf(location) ?? -1)}`,
    );
  },
  store(location) {
    const resource = resourceOf(location);
    return typeof resource === "string" ? undefined : `DRBD resource ${pairName(resource)}`;
  },

  /** The store is lost only if both disks are, because either disk can serve a primary. */
  async probe(location, host) {
    try {
      const { volumes, hasQuorum } = await replicaOf(location, host).status();
      const lacksData = ({ disk, peerDisk }: DrbdVolumeStatus) =>
        /^(?:Diskless|Failed)$/.test(disk) && peerDisk !== "UpToDate";
      const isLost = [...Map.groupBy(volumes, ({ peer }) => peer).values()].every((ofPeer) => ofPeer.some(lacksData));
      if (hasQuorum === false) return { is: "hangs", why: "DRBD has no quorum" };
      return isLost ? { is: "hangs", why: "DRBD has neither its own disk nor its peer's" } : { is: "responds" };
    } catch (error) {
      return { is: "unknown", why: reasonOf(error) };
    }
  },

  async acquire(location, acquisition) {
    let replica = await managedReplica(location, acquisition);
    // Bypass the cache, because the operator may just have corrected the settings.
    if (typeof replica === "string") replica = await managedReplica(location, acquisition, true);
    if (typeof replica === "string" && acquisition.purpose === "migration") {
      const { resource, isUpToDate, peer, summary } = await replicationOf(location, acquisition);
      if (!isUpToDate || !peer.isInSync)
        throw new AgentError("REFUSED", `DRBD resource ${resource} is not in sync with its peer (${summary})`);
    }
    if (typeof replica !== "string")
      await (acquisition.purpose === "start" ? replica.promoteForStart(acquisition) : replica.promoteForMigration());
    // A secondary is read-only, but a libvirt hook may still promote it, so only warn.
    else if (
      readAttribute(`/sys/block/drbd${minorOf(location)}/ro`) === "1" &&
      !(await hasOwnQuorum(location, acquisition))
    )
      acquisition.warn(replica);
  },

  async release(location, host) {
    const replica = await managedReplica(location, host);
    if (typeof replica !== "string") await replica.demote();
  },

  async rejoin(location, host, isStale) {
    const replica = await managedReplica(location, host);
    if (typeof replica !== "string") await replica.rejoin(isStale);
  },

  replication: replicationOf,

  async advise(location, host) {
    const resource = resourceOf(location);
    const managed = await managedReplica(location, host, true);
    const refusal = typeof managed === "string" && !(await hasOwnQuorum(location, host)) ? [managed] : [];
    if (typeof resource === "string") return refusal;
    const replica = new DrbdReplica(resource, host.run);
    const suspended = (await replica.status()).isSuspended
      ? ["its I/O is suspended: bring its peer back, or see docs/drbd.md"]
      : [];
    const notes = [...suspended, ...unwiseSettings(resource, await runningOptions(replica))];
    return [...refusal, ...notes.map((note) => `DRBD resource ${resource.name}: ${note}`)];
  },
};

async function replicationOf(location: DiskLocation, host: StorageHost): Promise<ReplicationState> {
  const replica = replicaOf(location, host);
  const [status, managed] = await Promise.all([replica.status(), managedReplica(location, host)]);
  const { resource } = replica;
  const running = await runningOptions(replica);
  const state = replicationState(resource.name, resource.peers.join(), status, await hasOwnQuorum(location, host));
  if (typeof managed !== "string") return state;
  return { ...state, unmanaged: managed, linkTimeoutMs: 1_000 * linkTimeoutSeconds(resource, running) };
}

const drbdLayer = /\/block\/drbd(\d+)$/;

function minorOf({ device }: DiskLocation): number | undefined {
  const minor = device?.layers?.map((layer) => drbdLayer.exec(layer)?.[1]).find((found) => found !== undefined);
  return minor === undefined ? undefined : Number(minor);
}

function isStacked({ device }: DiskLocation): boolean {
  return !drbdLayer.test(device?.layers?.[0] ?? "");
}

/** Names a resource together with its hosts, because other pairs of hosts may use the same resource name. */
function pairName({ name, node, peers }: DrbdResource): string {
  return `${name} of ${[node, ...peers].sort().join(" and ")}`;
}

function resourceOf(location: DiskLocation): DrbdResource | string {
  const [config, minor = -1] = [drbdConfig(), minorOf(location)];
  if (typeof config === "string") return config;
  const missing = `no resource in /etc/drbd.conf has /dev/drbd${minor} in an \`on\` section for this host`;
  return config.find(({ volumes }) => volumes.has(minor)) ?? missing;
}

function replicaOf(location: DiskLocation, { run }: StorageHost): DrbdReplica {
  const resource = resourceOf(location);
  if (typeof resource === "string") throw new AgentError("OPERATION_FAILED", resource);
  return new DrbdReplica(resource, run);
}

/** How long a check of the running settings is cached. A change to a configuration file also invalidates it. */
const verdictMaxAgeMs = { safe: 300_000, unsafe: 30_000 };
const readings = new WeakMap<DrbdResource, { readonly running: RunningOptions; readonly untilMs: number }>();

async function runningOptions(replica: DrbdReplica, isFresh = false): Promise<RunningOptions> {
  const last = readings.get(replica.resource);
  if (last !== undefined && !isFresh && performance.now() < last.untilMs) return last.running;
  const running = await replica.runningOptions();
  const maxAgeMs = verdictMaxAgeMs[unsafeSettings(replica.resource, running).length === 0 ? "safe" : "unsafe"];
  readings.set(replica.resource, { running, untilMs: performance.now() + maxAgeMs });
  return running;
}

async function hasOwnQuorum(location: DiskLocation, host: StorageHost): Promise<boolean> {
  const resource = resourceOf(location);
  if (typeof resource === "string" || isStacked(location)) return false;
  return usesQuorum(resource, await runningOptions(new DrbdReplica(resource, host.run)));
}

async function managedReplica(
  location: DiskLocation,
  host: StorageHost,
  isFresh = false,
): Promise<DrbdReplica | string> {
  const resource = resourceOf(location);
  if (typeof resource === "string") return `Berth does not promote /dev/drbd${minorOf(location)}: ${resource}`;
  const refusal = `Berth does not promote DRBD resource ${resource.name}, so the guest cannot fail over`;
  if (isStacked(location))
    return `${refusal}: LVM or another layer is stacked on it. Give the guest a DRBD device of its own`;
  const replica = new DrbdReplica(resource, host.run);
  const reasons = unsafeSettings(resource, await runningOptions(replica, isFresh));
  if (reasons.length === 0) return replica;
  return `${refusal}: ${reasons.join("; ")}. Correct that as in docs/drbd.md, and run drbdadm adjust ${resource.name}`;
}
