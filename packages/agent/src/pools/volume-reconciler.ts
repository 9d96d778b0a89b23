/** Brings up, demotes and watches each replica of a pool's volume on this host, with or without a guest. */
import type { GuestId } from "@berth/claims";
import { type LocalVolume, type Upkeep, upkeepOf } from "@berth/records/replicas/volume-upkeep";
import { disksOf } from "@berth/records/written-disks";
import { reasonOf } from "@berth/runtime/agent-error";
import { isSameStorage } from "@berth/runtime/config/pool";
import { classifyDisk, diskHost, type StorageHost } from "@berth/storage";
import {
  bringUp,
  devicePath,
  drbdadm,
  hasLinkAddress,
  hasLiveUser,
  hasReadError,
  isMapped,
  limitResync,
  readResource,
  replicaState,
  slots,
  unmap,
  type VolumeResource,
} from "@berth/storage/volumes";
import type { HostContext } from "../core/host-context.ts";
import type { Service } from "../core/service.ts";
import type { DiskAccess } from "../storage/disk-access.ts";
import type { StateRecordStore } from "../storage/records/state-record-store.ts";
import type { ReplicaController } from "../storage/replica-controller.ts";
import type { WatchedVolume } from "../storage/replication-monitor.ts";
import { DiskProbe } from "./disk-probe.ts";
import type { PoolService } from "./pool-service.ts";
import { hasVolume } from "./volume-records.ts";

interface Dependencies extends Pick<HostContext, "home" | "config" | "policy" | "eventLog"> {
  readonly pools: Pick<PoolService, "replicas" | "promotions" | "down" | "declarationOf">;
  readonly records: Pick<StateRecordStore, "get" | "guests">;
  readonly replicas: Pick<ReplicaController, "keeper">;
  readonly diskAccess: Pick<DiskAccess, "holderOf" | "releaseDetached">;
  readonly storageHost: StorageHost;
  readonly spaceMonitor: { refresh(): void };
  readonly jobs: { readonly store: { readonly unfinished: readonly { id: string; guests: readonly string[] }[] } };
}

interface Notes {
  /** The last action, and when it may be repeated. */
  retry?: { readonly action: Upkeep; readonly atMs: number; readonly pauseMs: number } | undefined;
  problem?: string | undefined;
  lastDisk?: string | undefined;
  hasBeenUp?: boolean;
  isAdopted?: boolean;
  resyncLimit?: number | undefined;
}

const pausesMs = { first: 4_000, last: 60_000 };

const doing: Readonly<Record<Upkeep, string>> = {
  start: "come up",
  connect: "reconnect",
  demote: "be demoted",
  detach: "leave its dead disk",
  unmap: "be unmapped from its dead disk",
};

export class VolumeReconciler implements Service {
  readonly tickMs = 2_000;
  readonly #deps: Dependencies;
  readonly #notes = new Map<string, Notes>();
  readonly #logged = new Map<string, string>();
  /** By volume. Searching all promises is slow, so the result lasts until a policy or a record changes. */
  readonly #guests = new Map<string, GuestId | undefined>();
  #known: readonly VolumeResource[] = [];
  #running: Promise<void> | undefined;
  #probing: Promise<void> | undefined;
  readonly #probe = new DiskProbe<VolumeResource>(
    hasReadError,
    (resource) => !this.#deps.pools.replicas.isChanging(resource.name) && isMapped(resource),
  );

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    this.tick();
  }

  tick(): void {
    const resources = this.#resources();
    this.#known = resources;
    for (const name of this.#notes.keys())
      if (!resources.some((each) => each.name === name)) {
        this.#notes.delete(name);
        this.#probe.forget(name);
        this.#deps.pools.down.delete(name);
        this.#logged.delete(name);
      }
    if (resources.length === 0) return;
    this.#running ??= this.#reconcile(resources).finally(() => {
      this.#running = undefined;
    });
    // A read can hang, so the other work does not wait for it.
    this.#probing ??= this.#probe.pass(resources, performance.now()).finally(() => {
      this.#probing = undefined;
    });
  }

  onGuestsChanged(): void {
    this.#guests.clear();
  }

  watched(): readonly WatchedVolume[] {
    const present = this.#known.length === 0 ? [] : this.#deps.pools.replicas.names;
    return this.#known.flatMap((resource) => {
      const { name } = resource;
      if (!present.includes(name) || this.#jobsOn(name, undefined)) return [];
      const { problem = "" } = this.#notesOf(name);
      const state = replicaState(resource);
      const whyDown = state === "" ? `down${problem && `: ${problem}`}` : undefined;
      return {
        guest: this.#guestOf(name) ?? name,
        resource: name,
        state,
        problem: whyDown ?? (this.#probe.hasFailed(name) ? "its disk cannot be read" : undefined),
      };
    });
  }

  #resources(): readonly VolumeResource[] {
    const { home, config, pools } = this.#deps;
    if (!home.hypervisor || config.embedded) return [];
    return pools.replicas.names.flatMap((name) => {
      try {
        return readResource(name) ?? [];
      } catch (error) {
        this.#report(name, `the file of ${name} cannot be read: ${reasonOf(error)}`);
        return [];
      }
    });
  }

  async #reconcile(resources: readonly VolumeResource[]): Promise<void> {
    for (const resource of resources) await this.#keep(resource);
    await this.#shareRates(resources);
    for (const resource of resources) await this.#adopt(resource);
  }

  async #keep(resource: VolumeResource): Promise<void> {
    const { pools, spaceMonitor } = this.#deps;
    const { name } = resource;
    const [notes, nowMs] = [this.#notesOf(name), performance.now()];
    // A call of a job may take hours, and this volume's turn would come only after it.
    const action = pools.replicas.isChanging(name) ? undefined : upkeepOf(this.#describe(resource));
    if (replicaState(resource) !== "" && pools.down.delete(name)) spaceMonitor.refresh();
    if (action === undefined) return void Object.assign(notes, { retry: undefined, problem: undefined });
    const last = notes.retry?.action === action ? notes.retry : undefined;
    if (last !== undefined && nowMs < last.atMs) return;
    const pauseMs = last === undefined ? pausesMs.first : Math.min(pausesMs.last, 2 * last.pauseMs);
    notes.retry = { action, atMs: nowMs + pauseMs, pauseMs };
    try {
      await pools.replicas.change(name, (current) => this.#perform(action, current));
    } catch (error) {
      const problem = reasonOf(error);
      this.#report(name, `the replica of ${name} cannot ${doing[action]}: ${problem}`);
      notes.problem = problem;
      if (action !== "start" || pools.down.get(name) === problem) return;
      pools.down.set(name, problem);
      spaceMonitor.refresh();
    }
  }

  #describe(resource: VolumeResource): LocalVolume {
    const { pools, replicas, policy, diskAccess } = this.#deps;
    const { name, slot } = resource;
    const [, connection, role = "", disk = "", peerDisk = ""] =
      /cs:(\w+) ro:(\w+)\/\w+ ds:(\w+)\/(\w+)/.exec(replicaState(resource)) ?? [];
    const notes = this.#notesOf(name);
    if (disk === "Diskless" && notes.lastDisk !== disk) this.#probe.suspect(name);
    notes.lastDisk = disk;
    notes.hasBeenUp ||= connection !== undefined;
    const holder = diskAccess.holderOf(devicePath(name));
    if (role !== "Primary" && pools.promotions.isLeft(name)) pools.promotions.forget(name);
    return {
      state: connection === undefined ? undefined : { connection, role, disk, peerDisk },
      hasBeenUp: notes.hasBeenUp,
      isInJob: this.#jobsOn(name, holder),
      hasDeadDisk: this.#probe.hasFailed(name) && isMapped(resource),
      isRejoined: replicas.keeper.usersOf(name).some((guest) => policy.promises.has(guest)),
      hasLinkAddress: connection === "StandAlone" && hasLinkAddress(resource),
      isLeftPrimary: holder === undefined ? pools.promotions.isLeft(name) : !this.#isDiskOf(holder, name),
      isOpen: () => hasLiveUser([`/dev/drbd${slots.firstMinor + slot}`]),
    };
  }

  async #perform(action: Upkeep, resource: VolumeResource): Promise<void> {
    const { diskAccess, storageHost, eventLog } = this.#deps;
    const { name } = resource;
    if (action === "start") return bringUp(resource);
    if (action === "connect") return void (await drbdadm("connect", name));
    if (action === "demote") {
      const place = devicePath(name);
      const holder = diskAccess.holderOf(place);
      if (holder !== undefined) return diskAccess.releaseDetached(holder, place);
      const { backend, location } = classifyDisk({ type: "block", place, servers: [] }, diskHost());
      return backend.release?.(location, storageHost);
    }
    // A repair may have replaced the disk since the last read.
    if (!(await this.#probe.read(resource))) return;
    if (action === "detach") return void (await drbdadm("detach", name));
    await unmap(resource);
    this.#probe.forget(name);
    const text = `the disk of ${name} has failed; replace it, create the volume group ${resource.pool.group} again, and run \`berth pool repair\``;
    eventLog.write({ level: "warning", code: "REPLICA", text });
  }

  /** DRBD limits each volume by itself, at the receiving end. So the volumes that this host receives share the rate. */
  async #shareRates(resources: readonly VolumeResource[]): Promise<void> {
    const receiving = resources.filter((resource) => replicaState(resource).includes("cs:SyncTarget"));
    for (const resource of receiving) {
      const { mibPerSecond } = this.#deps.pools.declarationOf(resource.pool)?.pool ?? {};
      const sharing = receiving.filter(({ pool }) => isSameStorage(pool, resource.pool)).length;
      const [notes, limit] = [this.#notesOf(resource.name), mibPerSecond && (mibPerSecond * 2 ** 20) / sharing];
      if (notes.resyncLimit === limit) continue;
      notes.resyncLimit = limit;
      await limitResync(resource, limit).catch((error: unknown) =>
        this.#report(resource.name, `the resync of ${resource.name} cannot be limited: ${reasonOf(error)}`),
      );
    }
    // An attachment restores the rates of the resource file, and always precedes a resync.
    for (const resource of resources)
      if (/^$|ds:Diskless/.test(replicaState(resource))) this.#notesOf(resource.name).resyncLimit = undefined;
  }

  async #adopt(resource: VolumeResource): Promise<void> {
    const [{ replicas }, notes] = [this.#deps.pools, this.#notesOf(resource.name)];
    if (resource.mark !== undefined || notes.isAdopted || replicas.isChanging(resource.name)) return;
    if (!replicaState(resource).includes("ds:UpToDate")) return;
    notes.isAdopted = true;
    await replicas
      .change(resource.name, (current) => replicas.adopt(current))
      .catch((error: unknown) => this.#report(resource.name, `${resource.name} cannot be tagged: ${reasonOf(error)}`));
  }

  /** A volume's name has the id of the job that creates it, and a deletion is named after its volume or its guest. */
  #jobsOn(name: string, holder: GuestId | undefined): boolean {
    return this.#deps.jobs.store.unfinished.some(
      ({ id, guests }) => name.includes(id.slice(0, 8)) || guests.some((each) => each === name || each === holder),
    );
  }

  /** A promise can still name a disk that a move has left, which the recorded definition then lists in its metadata. */
  #isDiskOf(guest: GuestId, name: string): boolean {
    const { records, policy } = this.#deps;
    const record = records.get(guest);
    if (record !== undefined && hasVolume(record, name)) return true;
    if (record?.xml.includes(name)) return disksOf(record.xml).some(({ source }) => source.place.includes(name));
    const promise = policy.promises.get(guest);
    return [promise?.resources.spec?.xml, ...(promise?.devices ?? [])].some((xml) => xml?.includes(name));
  }

  #guestOf(name: string): GuestId | undefined {
    const { policy, replicas } = this.#deps;
    const recorded = replicas.keeper.usersOf(name).filter((guest) => policy.promises.has(guest));
    if (!this.#guests.has(name))
      this.#guests.set(
        name,
        [...recorded, ...policy.promises.keys()].find((guest) => this.#isDiskOf(guest, name)),
      );
    return this.#guests.get(name);
  }

  #notesOf(name: string): Notes {
    const notes = this.#notes.get(name) ?? {};
    this.#notes.set(name, notes);
    return notes;
  }

  #report(name: string, text: string): void {
    if (this.#logged.get(name) !== text) this.#deps.eventLog.write({ level: "warning", code: "REPLICA", text });
    this.#logged.set(name, text);
  }
}
