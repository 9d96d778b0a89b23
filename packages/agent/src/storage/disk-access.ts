/** Connects the disk keeper to the storage back ends, and keeps the warnings that they produce. */

import { isIP } from "node:net";
import { type GuestId, type HostId, versionHost } from "@berth/claims";
import { type GuestDisk, guestDisks, parseXml } from "@berth/domain-xml";
import { guestProcess } from "@berth/drivers/libvirt/guest-process";
import { promisedDefinition } from "@berth/host-policy/promised-definition";
import { isActive, type Observation } from "@berth/model";
import type { Member } from "@berth/p2p/peer-network";
import { DiskKeeper, type DiskRequest } from "@berth/records/replicas/disk-keeper";
import type { StateRecord } from "@berth/records/state-record";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import {
  type Acquisition,
  acquireDisk,
  adviseOn,
  type ClassifiedDisk,
  classifyDisk,
  DiskAccessError,
  type DiskSource,
  diskHost,
  findInactiveVolumes,
  mayBeAcquired,
  type StorageBackend,
  type StorageHost,
  storageBackends,
} from "@berth/storage";
import type { HostContext } from "../core/host-context.ts";
import { ownIpAddresses } from "../core/host-facts/ip-addresses.ts";
import { promiseOf, realTimers, taskOf } from "../core/tasks.ts";
import { type AcquiredDisk, AcquiredDisks } from "./acquired-disks.ts";
import { DiskClients } from "./disk-clients.ts";
import type { StateRecordStore } from "./records/state-record-store.ts";
import type { ScsiFence } from "./scsi-fence.ts";

interface Dependencies extends Pick<HostContext, "eventLog"> {
  readonly agent: Pick<HostContext["agent"], "runDir">;
  readonly policy: Pick<HostContext["policy"], "promises" | "modeOf" | "resolveVolume">;
  readonly ownership: Pick<HostContext["ownership"], "guest" | "standing">;
  readonly network: Pick<HostContext["network"], "members">;
  readonly records: Pick<StateRecordStore, "get">;
  readonly storageHost: StorageHost;
  readonly fencing?: { admit(guest: GuestId): Promise<void> };
  readonly scsiFence?: Pick<ScsiFence, "reserver">;
}

export interface BackendTable {
  readonly backends: readonly StorageBackend[];
  readonly classify: (disk: DiskSource) => ClassifiedDisk;
}

/** Acquires those disks of a definition that the current `use` call has not acquired yet. @throws DiskAccessError */
export type AcquireDisks = (xml: string) => Promise<void>;

const reviewMs = 300_000;

export class DiskAccess {
  readonly keeper: DiskKeeper<GuestDisk>;
  readonly #deps: Dependencies;
  readonly #table: BackendTable;
  readonly #acquired: AcquiredDisks;
  readonly #clients: DiskClients;
  readonly #warnings = new Map<GuestId, string>();
  readonly #reviews = new Map<GuestId, { readonly dueMs: number; readonly hadIoError: boolean }>();
  /** The records and promises of active guests whose disks are listed already. */
  readonly #adopted = new WeakSet<object>();

  constructor(dependencies: Dependencies, table?: BackendTable) {
    this.#deps = dependencies;
    this.#clients = new DiskClients(dependencies.storageHost, ownIpAddresses);
    this.#acquired = new AcquiredDisks(dependencies.agent.runDir);
    const classify = (disk: DiskSource) => classifyDisk(disk, diskHost(dependencies.policy.resolveVolume));
    this.#table = table ?? { backends: storageBackends, classify };
    const { ownership, policy, fencing } = dependencies;
    const acquired = this.#acquired;
    this.keeper = new DiskKeeper({
      ...realTimers,
      guest: (guest) => ownership.guest(guest),
      standing: () => ownership.standing(),
      modeOf: (guest) => policy.modeOf(guest),
      isPromised: (guest) => policy.promises.has(guest),
      admit: (guest) => taskOf(async () => fencing?.admit(guest)),
      backends: {
        get guests() {
          return acquired.guests;
        },
        has: (guest) => acquired.of(guest).length > 0,
        disksOf: acquirableDisks,
        acquire: (disks, request) => taskOf(() => this.#acquireAll(disks, request)),
        adopt: (guest) => this.#adopt(guest),
        release: (guest) => taskOf(() => this.#release(guest)),
      },
    });
  }

  /** Problems that did not keep a guest off. Each stays until its cause is corrected or the disks are released. */
  get warnings(): ReadonlyMap<GuestId, string> {
    return this.#warnings;
  }

  /** See {@link DiskKeeper.use}. */
  use<Result>(
    guest: GuestId,
    purpose: Acquisition["purpose"],
    work: (acquire: AcquireDisks) => Promise<Result>,
  ): Promise<Result> {
    return promiseOf(
      this.keeper.use(guest, purpose, (acquire) => taskOf(() => work((xml) => promiseOf(acquire(xml))))),
    );
  }

  /**
   * See {@link DiskKeeper.onPolled}.
   * @param beganMs `performance.now()` when the poll began
   */
  onPolled({ domains }: Pick<Observation, "domains">, beganMs: number): Promise<void> {
    const active = new Set(domains.flatMap(({ name, state }) => (isActive(state) ? [name] : [])));
    const releasing = promiseOf(this.keeper.onPolled(active, beganMs));
    for (const { name, cause } of domains) if (active.has(name)) this.#review(name, cause === "io-error", beganMs);
    for (const domain of domains) if (domain.state === "running") this.#identifyClients(domain, beganMs);
    return releasing;
  }

  /** The guest for which this host has acquired the disk. */
  holderOf(place: string): GuestId | undefined {
    return this.#acquired.guests.find((guest) => this.#acquired.of(guest).some((disk) => disk.place === place));
  }

  /** Releases a disk that its guest no longer has, unless that guest is starting or arriving. */
  releaseDetached(guest: GuestId, place: string): Promise<void> {
    const stack = () => this.#acquired.of(guest).filter((disk) => disk.place === place);
    return promiseOf(
      this.keeper.whileSettled(
        guest,
        taskOf(() => this.#releaseStack(guest, stack())),
      ),
    );
  }

  #identifyClients({ name: guest, uuid }: Observation["domains"][number], nowMs: number): void {
    for (const { place, backend: name, location } of this.#acquired.of(guest)) {
      const backend = this.#table.backends.find((each) => each.name === name);
      if (backend?.clients !== undefined)
        void this.#clients.observe(guest, { place, backend, location }, () => guestProcess({ guest, uuid }), nowMs);
    }
  }

  /** A failure is no obstacle, because the storage times the lock out. */
  async #evictClients(guest: GuestId): Promise<void> {
    await this.#clients.evict(guest).catch((error: unknown) => {
      const text = `${guest}: its last process may still hold a disk lock, which can delay its next write: ${reasonOf(error)}`;
      this.#deps.eventLog.write({ level: "warning", code: "DISK_ACCESS", guest, text });
    });
  }

  async #acquireAll(disks: readonly GuestDisk[], request: DiskRequest): Promise<void> {
    if (request.isFirst) this.#warnings.delete(request.guest);
    const acquisition = this.#acquisition(request);
    await this.#evictClients(request.guest);
    await findInactiveVolumes(disks, diskHost(this.#deps.policy.resolveVolume));
    const results = await Promise.allSettled(disks.map((disk) => this.#acquire(disk, acquisition)));
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }

  /** Once available, a disk may turn out to need another back end, as with a logical volume on a SAN. */
  async #acquire(disk: GuestDisk, acquisition: Acquisition): Promise<void> {
    const called = new Set<StorageBackend>();
    for (;;) {
      const { backend, location } = this.#track(acquisition.guest, disk);
      if (backend.acquire === undefined || called.has(backend)) return;
      called.add(backend);
      try {
        await acquireDisk({ backend, location }, acquisition);
      } catch (error) {
        throw new DiskAccessError("OPERATION_FAILED", `its disk ${disk.place} cannot be acquired: ${reasonOf(error)}`);
      }
    }
  }

  /** Classifies a disk and records it for release. Called before `acquire`, which may fail halfway. */
  #track(guest: GuestId, disk: GuestDisk): ClassifiedDisk {
    const classified = this.#table.classify(disk);
    const { backend, location } = classified;
    if (backend.acquire !== undefined)
      this.#acquired.add(guest, { place: disk.place, backend: backend.name, location });
    return classified;
  }

  /** A running guest's disks must be released even if they were activated manually, before or after adoption. */
  #adopt(guest: GuestId): void {
    const { policy, records } = this.#deps;
    const [promise, record] = [policy.promises.get(guest), records.get(guest)];
    if (promise === undefined || this.#adopted.has(record ?? promise)) return;
    this.#adopted.add(record ?? promise);
    const disks = record ? acquirableDisks(record.xml) : promisedDefinition(promise).disks.filter(isAcquirable);
    for (const disk of disks) this.#track(guest, disk);
  }

  /** A back end's advice may explain an I/O error. No advice means that a warning's cause was corrected. */
  #review(guest: GuestId, hasIoError: boolean, nowMs: number): void {
    if (!hasIoError && !this.#warnings.has(guest)) return;
    const review = this.#reviews.get(guest);
    if (review !== undefined && nowMs < review.dueMs && (review.hadIoError || !hasIoError)) return;
    this.#reviews.set(guest, { dueMs: nowMs + reviewMs, hadIoError: hasIoError });
    const advice = this.#acquired.of(guest).flatMap(({ backend: name, location }) => {
      const backend = this.#table.backends.find((each) => each.name === name);
      return backend === undefined ? [] : adviseOn({ backend, location }, this.#deps.storageHost);
    });
    void Promise.all(advice).then((texts) => {
      const [text] = texts.flat();
      if (!this.keeper.holds(guest)) return;
      if (text === undefined && !hasIoError) this.#warnings.delete(guest);
      else if (text !== undefined && hasIoError && !this.#warnings.get(guest)?.includes(text)) this.#warn(guest, text);
    });
  }

  async #release(guest: GuestId): Promise<boolean> {
    await this.#evictClients(guest);
    const stacks = Map.groupBy(this.#acquired.of(guest), ({ place }) => place);
    const failures = await Promise.all(
      [...stacks].map(async ([place, stack]) => {
        try {
          await this.#releaseStack(guest, stack);
          return [];
        } catch (error) {
          return [`its disk ${place} cannot be released: ${reasonOf(error)}`];
        }
      }),
    );
    const [failure] = failures.flat();
    if (failure === undefined) {
      this.#warnings.delete(guest);
      this.#reviews.delete(guest);
    } else this.#warn(guest, failure);
    return failure === undefined;
  }

  async #releaseStack(guest: GuestId, stack: readonly AcquiredDisk[]): Promise<void> {
    for (const disk of stack.toReversed()) {
      await this.#table.backends
        .find(({ name }) => name === disk.backend)
        ?.release?.(disk.location, this.#deps.storageHost);
      this.#acquired.remove(guest, disk);
    }
  }

  #acquisition({ guest, purpose, formerOwners, isClaimed }: DiskRequest): Acquisition {
    const { storageHost, scsiFence, network, records } = this.#deps;
    const members = network.members().map(({ member }) => member);
    const acquisition: Acquisition = {
      ...storageHost,
      guest,
      purpose,
      formerOwners,
      formerAddresses: formerAddresses(formerOwners, members, records.get(guest), ownIpAddresses()),
      requireClaim: () => {
        if (!isClaimed()) throw new AgentError("REFUSED", `${storageHost.self} has no valid claim to start ${guest}`);
      },
      warn: (text) => this.#warn(guest, text),
    };
    return { ...acquisition, reserve: scsiFence?.reserver(guest, acquisition) };
  }

  #warn(guest: GuestId, text: string): void {
    if (this.#warnings.get(guest) === text) return;
    this.#warnings.set(guest, text);
    this.#reviews.set(guest, { hadIoError: false, ...this.#reviews.get(guest), dueMs: performance.now() + reviewMs });
    this.#deps.eventLog.write({ level: "warning", code: "DISK_ACCESS", guest, text: `${guest}: ${text}` });
  }
}

/** Read-only and shareable disks are left alone: other guests may use them, on any host. */
function isAcquirable(disk: GuestDisk): boolean {
  return disk.exclusive && mayBeAcquired(disk);
}

function acquirableDisks(xml: string): readonly GuestDisk[] {
  const parse = xml.includes("<disk") ? parseXml(xml) : undefined;
  return parse?.ok === true ? guestDisks(parse.root).filter(isAcquirable) : [];
}

/**
 * Returns the IP addresses of a guest's former owners. The member list has only their peer network addresses; the state
 * record adds those of the storage network.
 * @param own this host's addresses, which are excluded: a shared one, such as that of libvirt's default bridge,
 * identifies neither host
 */
export function formerAddresses(
  formerOwners: readonly HostId[],
  members: readonly Pick<Member, "hostId" | "addresses">[],
  record: Pick<StateRecord, "host" | "addresses"> | undefined,
  own: readonly string[],
): readonly string[] {
  const listed = members
    .filter(({ hostId }) => formerOwners.includes(hostId))
    .flatMap(({ addresses }) => addresses.map((multiaddr) => multiaddr.split("/")[2] ?? ""));
  const isTheirs = formerOwners.some((host) => versionHost(host) === record?.host);
  const all = new Set([...listed, ...((isTheirs && record?.addresses) || [])]);
  return [...all].filter((address) => isIP(address) !== 0 && !own.includes(address));
}
