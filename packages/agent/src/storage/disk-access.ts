/**
 * Calls the storage back ends' `acquire` before a guest's process starts on this host, and `release` after it has
 * exited. Release is level-triggered by each hypervisor poll, so it does not matter how the guest left or whether the
 * agent was running at the time.
 */

import { isIP } from "node:net";
import { type GuestId, type HostId, versionHost } from "@berth/claims";
import { type GuestDisk, guestDisks, parseXml } from "@berth/domain-xml";
import { isActive, type Observation } from "@berth/model";
import type { Member } from "@berth/p2p/peer-network";
import type { StateRecord } from "@berth/records/state-record";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { settledWithin } from "@berth/runtime/process/settled-within";
import {
  type Acquisition,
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
import { promisedDefinition } from "../policy/promised-definition.ts";
import { AcquiredDisks } from "./acquired-disks.ts";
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

/** How long a poll, and so every guest, waits for a disk release before the stopped guest's claim is given up. */
const releaseWaitMs = 1_000;
const releaseRetryMs = 10_000;
const reviewMs = 300_000;

export class DiskAccess {
  readonly #deps: Dependencies;
  readonly #table: BackendTable;
  readonly #acquired: AcquiredDisks;
  readonly #queues = new Map<GuestId, Promise<unknown>>();
  /** Number of starts and incoming migrations in progress, per guest. */
  readonly #uses = new Map<GuestId, number>();
  /** Per guest: only a poll that began after this time may trigger a release. */
  readonly #releaseAfterMs = new Map<GuestId, number>();
  readonly #warnings = new Map<GuestId, string>();
  readonly #reviews = new Map<GuestId, { readonly dueMs: number; readonly hadIoError: boolean }>();
  /** The records and promises of active guests whose disks are listed already. */
  readonly #adopted = new WeakSet<object>();

  constructor(dependencies: Dependencies, table?: BackendTable) {
    this.#deps = dependencies;
    this.#acquired = new AcquiredDisks(dependencies.agent.runDir);
    const classify = (disk: DiskSource) => classifyDisk(disk, diskHost(dependencies.policy.resolveVolume));
    this.#table = table ?? { backends: storageBackends, classify };
  }

  /** Problems that did not keep a guest off. Each stays until its cause is corrected or the disks are released. */
  get warnings(): ReadonlyMap<GuestId, string> {
    return this.#warnings;
  }

  /** Whether the guest's disks are acquired, or about to be acquired or released. */
  holds(guest: GuestId): boolean {
    return this.#uses.has(guest) || this.#queues.has(guest) || this.#acquired.of(guest).length > 0;
  }

  /** Runs `work` unless the guest's disks are held. Acquisitions wait until `work` has finished. */
  async whileIdle(guest: GuestId, work: () => Promise<void>): Promise<void> {
    if (!this.holds(guest)) await this.#enqueue(guest, work);
  }

  /** None of the guest's disks is released during `work`. By its end, the guest must have started or failed. */
  async use<Result>(
    guest: GuestId,
    purpose: Acquisition["purpose"],
    work: (acquire: AcquireDisks) => Promise<Result>,
  ): Promise<Result> {
    const epoch = this.#deps.ownership.guest(guest)?.claim?.epoch;
    const done = new Set<string>();
    let isOver = false;
    const isClaimed = () => !isOver && purpose === "start" && this.#isClaimed(guest, epoch);
    const acquire = async (xml: string) => {
      const disks = this.#deps.policy.promises.has(guest) ? acquirableDisks(xml) : [];
      const fresh = disks.filter(({ place }) => !done.has(place));
      if (fresh.length === 0) return;
      await this.#enqueue(guest, async () => {
        if (isOver) return;
        if (done.size === 0) this.#warnings.delete(guest);
        const acquisition = this.#acquisition(guest, purpose, isClaimed);
        await findInactiveVolumes(fresh, diskHost(this.#deps.policy.resolveVolume));
        // Wait for every acquisition, even after a failure: a release must not overlap one.
        const results = await Promise.allSettled(fresh.map((disk) => this.#acquire(disk, acquisition)));
        for (const result of results) if (result.status === "rejected") throw result.reason;
        for (const { place } of fresh) done.add(place);
      });
    };
    this.#uses.set(guest, (this.#uses.get(guest) ?? 0) + 1);
    try {
      await this.#deps.fencing?.admit(guest);
      return await work(acquire);
    } finally {
      isOver = true;
      const others = (this.#uses.get(guest) ?? 1) - 1;
      if (others > 0) this.#uses.set(guest, others);
      else this.#uses.delete(guest);
      if (this.holds(guest)) this.#releaseAfterMs.set(guest, performance.now());
    }
  }

  /**
   * Releases the disks of guests that are no longer active. Must be awaited before the protocol sees the poll. Never
   * rejects.
   * @param beganMs `performance.now()` when the poll began
   */
  async onPolled({ domains }: Pick<Observation, "domains">, beganMs: number): Promise<void> {
    const active = new Set(domains.flatMap(({ name, state }) => (isActive(state) ? [name] : [])));
    for (const guest of active) this.#adopt(guest);
    for (const { name, cause } of domains) if (active.has(name)) this.#review(name, cause === "io-error", beganMs);
    const awaited: Promise<void>[] = [];
    for (const guest of this.#acquired.guests) {
      const view = this.#deps.ownership.guest(guest);
      const isInUse = active.has(guest) || this.#uses.has(guest) || view?.arrival !== undefined;
      if (isInUse || this.#queues.has(guest) || beganMs <= (this.#releaseAfterMs.get(guest) ?? -1)) continue;
      const releasing = this.#enqueue(guest, () => this.#release(guest));
      if (view?.phase === "stopping") awaited.push(releasing);
    }
    if (awaited.length > 0) await settledWithin(releaseWaitMs, ...awaited);
  }

  /** Once available, a disk may turn out to need another back end, as with a logical volume on a SAN. */
  async #acquire(disk: GuestDisk, acquisition: Acquisition): Promise<void> {
    const called = new Set<StorageBackend>();
    for (;;) {
      const { backend, location } = this.#track(acquisition.guest, disk);
      if (backend.acquire === undefined || called.has(backend)) return;
      called.add(backend);
      try {
        await backend.acquire(location, acquisition);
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
    const { policy, records, ownership } = this.#deps;
    const [promise, record] = [policy.promises.get(guest), records.get(guest)];
    if (promise === undefined || this.#adopted.has(record ?? promise) || ownership.guest(guest)?.owned !== true) return;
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
      if (!this.holds(guest)) return;
      if (text === undefined && !hasIoError) this.#warnings.delete(guest);
      else if (text !== undefined && hasIoError && !this.#warnings.get(guest)?.includes(text)) this.#warn(guest, text);
    });
  }

  async #release(guest: GuestId): Promise<void> {
    const { storageHost } = this.#deps;
    const stacks = Map.groupBy(this.#acquired.of(guest), ({ place }) => place);
    const failures = await Promise.all(
      [...stacks].map(async ([place, stack]) => {
        try {
          for (const disk of stack.toReversed()) {
            await this.#table.backends.find(({ name }) => name === disk.backend)?.release?.(disk.location, storageHost);
            this.#acquired.remove(guest, disk);
          }
          return [];
        } catch (error) {
          return [`its disk ${place} cannot be released: ${reasonOf(error)}`];
        }
      }),
    );
    const [failure] = failures.flat();
    if (failure === undefined) {
      this.#warnings.delete(guest);
      this.#releaseAfterMs.delete(guest);
      this.#reviews.delete(guest);
    } else {
      this.#warn(guest, failure);
      this.#releaseAfterMs.set(guest, performance.now() + releaseRetryMs);
    }
  }

  #acquisition(guest: GuestId, purpose: Acquisition["purpose"], isClaimed: () => boolean): Acquisition {
    const { storageHost, ownership, scsiFence, network, records } = this.#deps;
    const formerOwners = purpose === "start" ? (ownership.guest(guest)?.formerOwners ?? []) : [];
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

  #isClaimed(guest: GuestId, epoch: number | undefined): boolean {
    const { ownership, policy } = this.#deps;
    const view = ownership.guest(guest);
    const isOwned = view?.owned === true && view.claim?.epoch === epoch;
    return isOwned && policy.modeOf(guest) === "quorum" && ownership.standing().leaseRemainingMs > 0;
  }

  #warn(guest: GuestId, text: string): void {
    if (this.#warnings.get(guest) === text) return;
    this.#warnings.set(guest, text);
    this.#reviews.set(guest, { hadIoError: false, ...this.#reviews.get(guest), dueMs: performance.now() + reviewMs });
    this.#deps.eventLog.write({ level: "warning", code: "DISK_ACCESS", guest, text: `${guest}: ${text}` });
  }

  /** Serializes work per guest. Only one guest may write to a disk, so this also serializes the calls per disk. */
  #enqueue(guest: GuestId, work: () => Promise<void>): Promise<void> {
    const result = (this.#queues.get(guest) ?? Promise.resolve()).then(work);
    const tail: Promise<unknown> = result
      .catch(() => {})
      .then(() => this.#queues.get(guest) === tail && this.#queues.delete(guest));
    this.#queues.set(guest, tail);
    return result;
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
