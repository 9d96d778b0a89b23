/** Gives access to the fleet's pools, and prepares this host for their guests. */

import { accessSync, constants, existsSync } from "node:fs";
import { basename, dirname } from "node:path";
import type { HostId } from "@berth/claims";
import { readDisk, volumeNameIn } from "@berth/domain-xml";
import { defineCephSecret, readQemuUser } from "@berth/drivers/libvirt/pool-access";
import { fleetMark } from "@berth/host-policy/creation-tag";
import { FillingVolumes } from "@berth/records/jobs/storage/filling-volumes";
import {
  isAdoptable,
  type OwnerPorts,
  type VolumeOwner,
  volumeOwner,
} from "@berth/records/jobs/storage/volume-removal";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { uriOf } from "@berth/runtime/config/berth-config";
import { type DeclaredPool, type FleetSetting, fleetValues } from "@berth/runtime/config/fleet-settings";
import { isPoolHost, isSameStorage, type Pool, type PoolOf } from "@berth/runtime/config/pool";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import { type DiskSource, diskHost, inspectDisks, runTool, type StorageHost } from "@berth/storage";
import {
  CephVolumes,
  DirectoryVolumes,
  DrbdVolumes,
  JobPromotions,
  LocalReplicas,
  type ReplicaCall,
  type ReplicaHosts,
  readResource,
  replicaCalls,
  resourceDirectory,
  type Space,
  setGuestDiskFinder,
  type VolumeMark,
  type Volumes,
} from "@berth/storage/volumes";
import type { HostContext, Membership } from "../core/host-context.ts";
import { ownIpAddresses } from "../core/host-facts/ip-addresses.ts";
import type { Caller } from "../core/rpc.ts";
import type { Service } from "../core/service.ts";
import { promiseOf, taskOf } from "../core/tasks.ts";
import type { SettingsService } from "../settings/settings-service.ts";
import { type BlockDeviceDependencies, GuestBlockDevices } from "./guest-block-devices.ts";
import type { poolCalls } from "./pool-calls.ts";
import { readVolumeHistory } from "./volume-history.ts";
import { type VolumeRecordDependencies, VolumeRecords } from "./volume-records.ts";

interface Dependencies
  extends Pick<HostContext, "agent" | "config">,
    BlockDeviceDependencies,
    Pick<VolumeRecordDependencies, "ownership" | "network"> {
  readonly membership: Membership;
  readonly settings: Pick<SettingsService, "values" | "requireAuthentic">;
  readonly storageHost: StorageHost;
  readonly rpc: Caller<typeof poolCalls>;
}

export interface Volume {
  readonly pool: Pool;
  readonly name: string;
}

/** Sent in API responses, so its field names are fixed. */
export interface PoolCheck {
  readonly host: HostId;
  readonly problem: string | null;
  readonly address?: string | undefined;
}

const fencePeer = "/usr/lib/berth/current/deploy/drbd-fence-peer";
/** Each volume's owner takes a process to read. */
const concurrentReads = 4;
const restart = "install drbd-utils, lvm2 and curl, and then run `systemctl restart berth-agent`";

export class PoolService implements Service {
  readonly tickMs = 5_000;
  readonly fleetMark: string;
  readonly replicas: LocalReplicas;
  readonly filling = new FillingVolumes();
  readonly promotions: JobPromotions;
  readonly records: VolumeRecords;
  /** Why each of this host's replicas that is down has not come up. The reconciler keeps it. */
  readonly down = new Map<string, string>();
  readonly #deps: Dependencies;
  readonly #prepared = new WeakMap<DeclaredPool, Promise<void>>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
    this.fleetMark = fleetMark(dependencies.home.members);
    this.replicas = new LocalReplicas(fencePeer, this.fleetMark);
    this.promotions = new JobPromotions(dependencies.agent.runDir);
    this.records = new VolumeRecords(dependencies);
    const devices = new GuestBlockDevices(dependencies);
    setGuestDiskFinder(() => devices.nodes());
    for (const call of Object.keys(replicaCalls) as ReplicaCall[])
      dependencies.rpc.register({
        [call]: async (from: HostId, request: { pool: PoolOf<"drbd"> }) => {
          this.#authorize(from, call, request.pool);
          const response = await this.replicas[call](request as never);
          // A resource has its secret, which only the two hosts need.
          return isPoolHost(request.pool, from) ? response : { ...response, resource: undefined };
        },
      });
    dependencies.rpc.register({ checkPool: (_from, setting) => this.#checkHere(this.#candidate(setting)) });
  }

  get declared(): ReadonlyMap<string, DeclaredPool> {
    return this.#deps.settings.values.pools;
  }

  start(): void {
    this.tick();
  }

  tick(): void {
    // The space monitor reports a pool that cannot be prepared.
    for (const declared of this.#deps.home.hypervisor ? this.declared.values() : [])
      this.prepare(declared).catch(() => {});
  }

  /** @throws AgentError OPERATION_INVALID */
  async named(name: string): Promise<Pool> {
    const declared = this.declared.get(name);
    if (declared === undefined)
      throw new AgentError("OPERATION_INVALID", `the fleet has no pool ${name}; see \`berth get pools\``);
    await this.prepare(declared);
    return declared.pool;
  }

  /** Of a DRBD pool, this measures only this host's volume group. */
  async space(declared: DeclaredPool): Promise<Space | undefined> {
    const { pool } = declared;
    await this.prepare(declared);
    if (pool.type !== "drbd") return this.volumes(pool).space();
    const survey = await this.replicas.surveyReplicas({ pool });
    const down = survey.names.find((name) => this.down.has(name));
    if (down !== undefined) throw new AgentError("OPERATION_FAILED", `${down} is down: ${this.down.get(down)}`);
    return survey;
  }

  async list(pool: string) {
    const [{ records }, volumes] = [this.#deps, this.volumes(await this.named(pool))];
    const users = new Map<string | undefined, string>();
    for (const guest of records.guests)
      for (const { source, backing } of records.get(guest)?.disks ?? [])
        for (const place of [source.place, ...backing]) users.set(place, guest);
    const names = (await volumes.list()).toSorted();
    const ownerOf = this.ownerReader(volumes);
    const describe = async (name: string) => {
      const marks = volumeNameIn(name) === name ? await volumes.marks(name).catch(() => undefined) : undefined;
      return {
        name,
        guest: users.get(readDisk(volumes.disk(name))?.place) ?? null,
        owner: marks === undefined ? ("unknown" as const) : await ownerOf(name, marks).catch(() => "unknown" as const),
        created_for: marks?.find(({ guest }) => guest !== undefined)?.guest ?? null,
      };
    };
    const items = [];
    while (names.length > 0) items.push(...(await Promise.all(names.splice(0, concurrentReads).map(describe))));
    return items;
  }

  /** The returned function reads the fleet's history at most once. */
  ownerReader(volumes: Volumes): (name: string, known?: readonly VolumeMark[]) => Promise<VolumeOwner> {
    const portsOf = this.#ownerPorts(volumes);
    return (name, known) => promiseOf(volumeOwner(portsOf(name, known), this.fleetMark));
  }

  #ownerPorts(volumes: Volumes): (name: string, known?: readonly VolumeMark[]) => OwnerPorts {
    const { home, records } = this.#deps;
    let history: ReturnType<typeof readVolumeHistory> | undefined;
    return (name, known) => {
      const isInHistory = async () => {
        history ??= readVolumeHistory(home.stateDir, records);
        return (await history)(readDisk(volumes.disk(name))?.place ?? name);
      };
      const fleets = async () => (known ?? (await volumes.marks(name))).map(({ fleet }) => fleet);
      return { marks: () => taskOf(fleets), isInHistory: () => taskOf(isInHistory) };
    };
  }

  /** A pool that was found by one of its volumes has the rate limit of its declaration. */
  volumes(found: Pool): Volumes {
    const { storageHost, agent, rpc } = this.#deps;
    const { mibPerSecond } = this.declarationOf(found)?.pool ?? {};
    const { mibPerSecond: _, ...storage } = found;
    const pool = { ...storage, ...(mibPerSecond && { mibPerSecond }) };
    if (pool.type === "dir") return new DirectoryVolumes(pool);
    if (pool.type === "rbd") return new CephVolumes(pool, storageHost, agent.runDir);
    const hosts: ReplicaHosts = {
      call: ((host, call, request) => rpc.call(host, call, request as never)) as ReplicaHosts["call"],
      isMember: (host) => this.#guestHosts().includes(host),
    };
    return new DrbdVolumes(pool, hosts, this.promotions);
  }

  declarationOf(storage: Pool): { readonly name: string; readonly pool: Pool } | undefined {
    const [name, declared] = [...this.declared].find(([, { pool }]) => isSameStorage(pool, storage)) ?? [];
    return declared && { name: name ?? "", pool: declared.pool };
  }

  /** Marks the volumes of release 0.4.0 that this fleet's history names. */
  async adopt(name: string): Promise<void> {
    const volumes = this.volumes(await this.named(name));
    if (volumes.adopt === undefined) return;
    const portsOf = this.#ownerPorts(volumes);
    for (const volume of (await volumes.list()).filter((each) => volumeNameIn(each) === each))
      if (await promiseOf(isAdoptable(portsOf(volume))))
        await volumes.adopt(volume, { fleet: this.fleetMark, pool: name });
  }

  /** Any Ceph image is a volume, and so is a DRBD device that Berth has created. Its pool need not be declared. */
  volumeAt({ type, protocol, place, servers, auth, configFile }: DiskSource): Volume | undefined {
    if (protocol === "rbd") {
      const pool = {
        type: "rbd",
        pool: dirname(place),
        servers,
        ...(auth && { auth }),
        ...(configFile && { configFile }),
      } as const;
      return { pool, name: basename(place) };
    }
    const name = type === "block" ? volumeNameIn(place) : undefined;
    const resource = name === undefined ? undefined : readResource(name);
    return resource && { pool: resource.pool, name: resource.name };
  }

  async sizeAt(disk: DiskSource): Promise<number | undefined> {
    const volume = this.volumeAt(disk);
    return volume && this.volumes(volume.pool).size(volume.name);
  }

  /** The declared pool that has this file. */
  directoryOf(file = ""): Pool | undefined {
    return [...this.declared.values()].find(({ pool }) => pool.type === "dir" && pool.path === dirname(file))?.pool;
  }

  /** Has each host that would use a pool check it. */
  async check(setting: FleetSetting): Promise<readonly PoolCheck[]> {
    const { pool } = this.#candidate(setting);
    const hosts = pool.type === "drbd" ? pool.hosts.map(({ host }) => host) : this.#guestHosts();
    const ask = async (host: HostId) => {
      if (!this.#guestHosts().includes(host))
        throw new AgentError("NOT_FOUND", "the fleet has no such host that runs guests");
      return this.#deps.rpc.call(host, "checkPool", setting);
    };
    const answers = await Promise.all(
      hosts.map((host) =>
        ask(host).then(
          (found) => ({ host, ...found, problem: null }),
          (error) => ({ host, ids: undefined, problem: reasonOf(error) }),
        ),
      ),
    );
    const first = answers.find(({ ids }) => ids !== undefined);
    return answers.map(({ ids, ...answer }) =>
      ids?.some((id) => first?.ids?.includes(id)) === false
        ? { ...answer, problem: `it is not the directory that ${first?.host} has` }
        : answer,
    );
  }

  /** Gives libvirt Ceph's key, or finds the user for a directory. A failure is tried again at the next call. */
  prepare(declared: DeclaredPool): Promise<void> {
    const { pool, key } = declared;
    const uri = uriOf("kvm", this.#deps.config) ?? "";
    const prepare = async () => {
      if (pool.type === "dir") await new DirectoryVolumes(pool).chooseUser(await readQemuUser(uri));
      if (pool.type !== "rbd" || pool.auth?.uuid === undefined) return;
      if (key === undefined) throw new AgentError("OPERATION_FAILED", "the key of the pool has not reached this host");
      await defineCephSecret(uri, pool.auth.uuid, Buffer.from(key, "base64"));
    };
    const result = this.#prepared.get(declared) ?? prepare();
    this.#prepared.set(declared, result);
    result.catch(() => this.#prepared.delete(declared));
    return result;
  }

  #candidate(setting: FleetSetting): DeclaredPool {
    this.#deps.settings.requireAuthentic(setting);
    const { pools, problems } = fleetValues([setting]);
    const [declared] = pools.values();
    if (declared === undefined) throw new AgentError("OPERATION_INVALID", problems[0] ?? `${setting.key} is no pool`);
    return declared;
  }

  async #checkHere({ pool, key }: DeclaredPool): Promise<{ ids?: readonly string[]; address?: string }> {
    const { storageHost, agent, home } = this.#deps;
    if (pool.type === "drbd") return { address: await this.#checkDrbd(pool) };
    if (pool.type === "dir") {
      await this.prepare({ pool });
      return {
        ids:
          (await inspectDisks([{ type: "dir", place: pool.path, servers: [] }], diskHost(), home.self))[0]?.ids ?? [],
      };
    }
    await runTool(["qemu-img", "create", "-f", "rbd", "-o", "help"]).catch(() => {
      throw new AgentError("REFUSED", "QEMU cannot use Ceph: install qemu-utils and qemu-block-extra");
    });
    const secret = async () => Buffer.from(key ?? "", "base64");
    await new CephVolumes(pool, { ...storageHost, secret }, agent.runDir).requireWritable();
    return {};
  }

  async #checkDrbd(pool: PoolOf<"drbd">): Promise<string> {
    const { home, membership, agent } = this.#deps;
    const refusal = (message: string) => new AgentError("REFUSED", message);
    const version = /^version: (\S+)/.exec(readOrUndefined("/proc/drbd") ?? "")?.[1];
    if (version === undefined) throw refusal(`the module drbd is not loaded; ${restart}`);
    if (!version.startsWith("8.4.")) throw refusal(`pools need the kernel's own DRBD 8.4, and this is ${version}`);
    if (!existsSync(fencePeer)) throw refusal(`${fencePeer} is missing; install Berth's package`);
    if (!agent.remoteOrders)
      throw refusal("it has `remote_orders: false`, so the other host could create no replica here");
    try {
      accessSync(resourceDirectory, constants.W_OK);
    } catch {
      throw refusal(`the agent cannot write to ${resourceDirectory}; ${restart}`);
    }
    await this.replicas.surveyReplicas({ pool });
    const given = pool.hosts.find(({ host }) => host === home.self)?.address;
    const advertised = membership.members.members.find(({ hostId }) => hostId === home.self)?.addresses ?? [];
    const address = (given ? [given] : advertised.map((each) => each.split("/")[2] ?? "")).find((each) =>
      ownIpAddresses().includes(each),
    );
    if (address === undefined) throw refusal(`name one of its IP addresses, as in --hosts ${home.self}=ADDRESS`);
    return address;
  }

  /** Only the fleet key can open a volume group to Berth. */
  #authorize(from: HostId, call: ReplicaCall, pool: PoolOf<"drbd">): void {
    const { agent, home } = this.#deps;
    if (!this.#guestHosts().includes(from) || (from !== home.self && !agent.remoteOrders))
      throw new AgentError("NOT_AUTHORISED", `${home.self} lets ${from} change none of its volumes`);
    if (call === "digestReplica" && !isPoolHost(pool, from))
      throw new AgentError("NOT_AUTHORISED", `${from} has no replica in that pool`);
    if (
      ["createReplica", "restoreReplica", "probeLink", "measureReplica"].includes(call) &&
      this.declarationOf(pool) === undefined
    )
      throw new AgentError("NOT_FOUND", `${home.self} knows no pool in the volume group ${pool.group}`);
  }

  #guestHosts(): HostId[] {
    return this.#deps.membership.members.members.flatMap(({ hostId, hypervisor, role }) =>
      hypervisor && role !== "observer" ? hostId : [],
    );
  }
}
