import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { DiskLocation, StorageBackend, StorageHost } from "../backend.ts";
import { type DrbdResource, drbdConfig } from "../drbd/config.ts";
import { DrbdReplica } from "../drbd/replica.ts";
import { unsafeSettings, unwiseSettings } from "../drbd/settings.ts";
import { replicationState } from "../drbd/status.ts";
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

  store(location) {
    const resource = resourceOf(location);
    return typeof resource === "string" ? undefined : `DRBD resource ${pairName(resource)}`;
  },

  /** The store is lost only if both disks are, because either disk can serve a primary. */
  async probe(location, host) {
    try {
      const { volumes } = await replicaOf(location, host).status();
      const isLost = volumes.some(
        ({ disk, peerDisk }) => /^(?:Diskless|Failed)$/.test(disk) && peerDisk !== "UpToDate",
      );
      return isLost ? { is: "hangs", why: "DRBD has neither its own disk nor its peer's" } : { is: "responds" };
    } catch (error) {
      return { is: "unknown", why: reasonOf(error) };
    }
  },

  async acquire(location, acquisition) {
    let replica = await managedReplica(location, acquisition);
    // Bypass the cache, because the operator may just have corrected the settings.
    if (typeof replica === "string") replica = await managedReplica(location, acquisition, true);
    if (typeof replica !== "string")
      await (acquisition.purpose === "start" ? replica.promoteForStart(acquisition) : replica.promoteForMigration());
    // A secondary is read-only, but a libvirt hook may still promote it, so only warn.
    else if (readAttribute(`/sys/block/drbd${minorOf(location)}/ro`) === "1") acquisition.warn(replica);
  },

  async release(location, host) {
    const replica = await managedReplica(location, host);
    if (typeof replica !== "string") await replica.demote();
  },

  async rejoin(location, host, isStale) {
    const replica = await managedReplica(location, host);
    if (typeof replica !== "string") await replica.rejoin(isStale);
  },

  async replication(location, host) {
    const replica = replicaOf(location, host);
    const [status, managed] = await Promise.all([replica.status(), managedReplica(location, host)]);
    const state = replicationState(replica.resource.name, replica.resource.peers.join(), status);
    return typeof managed === "string" ? { ...state, unmanaged: managed } : state;
  },

  async advise(location, host) {
    const resource = resourceOf(location);
    const managed = await managedReplica(location, host, true);
    const refusal = typeof managed === "string" ? [managed] : [];
    if (typeof resource === "string") return refusal;
    const notes = unwiseSettings(resource, await new DrbdReplica(resource, host.run).runningOptions());
    return [...refusal, ...notes.map((note) => `DRBD resource ${resource.name}: ${note}`)];
  },
};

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
const verdicts = new WeakMap<DrbdResource, { readonly reasons: readonly string[]; readonly atMs: number }>();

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
  let verdict = verdicts.get(resource);
  const maxAgeMs = isFresh ? 0 : verdictMaxAgeMs[verdict?.reasons.length === 0 ? "safe" : "unsafe"];
  if (verdict === undefined || performance.now() - verdict.atMs >= maxAgeMs) {
    verdict = { reasons: unsafeSettings(resource, await replica.runningOptions()), atMs: performance.now() };
    verdicts.set(resource, verdict);
  }
  if (verdict.reasons.length === 0) return replica;
  return `${refusal}: ${verdict.reasons.join("; ")}. Correct that as in docs/drbd.md, and run drbdadm adjust ${resource.name}`;
}
