/**
 * The storage ports of one agent run, over the model of DRBD. It issues the commands that the agent's DRBD back end
 * issues, in the same order, and decides nothing about claims or state records.
 */
import type { DiskBackends, DiskRequest } from "@berth/records/replicas/disk-keeper";
import type { ObservedPair, ObservedPairs, ReplicaStorage } from "@berth/records/replicas/replica-ports";
import { all, immediately, response, sleep, type Task, TaskQueues, type Timers, within } from "@berth/records/task";
import type { HostPorts, ProcessHost } from "../host/host-ports.ts";
import { isGood, type Mirror, type Replica } from "./mirror.ts";

export interface DrbdAgent {
  readonly machine: ProcessHost;
  whenAwake(work: () => void): void;
  /** Whether an operator has accepted other data for the guest's next start. */
  isWaived(guest: string): boolean;
}

/** A guest's resource has the guest's name. */
export interface DrbdDisk {
  readonly place: string;
  readonly location: string;
  readonly mirror: Mirror;
  readonly replica: Replica;
}

/** These timings match the back end's. */
const promotionTimeoutMs = 30_000;
const settleMs = 3_000;
const pollMs = 100;

/** A command of the modeled DRBD has failed. */
export class DrbdError extends Error {}

export function drbdDevice(guest: string): string {
  return `/dev/drbd/by-res/${guest}/0`;
}

export class DrbdHost {
  readonly storage: ReplicaStorage<DrbdDisk>;
  readonly backends: DiskBackends<DrbdDisk>;
  readonly #agent: DrbdAgent;
  readonly #ports: HostPorts;
  readonly #timers: Pick<Timers, "after">;
  readonly #commands = new TaskQueues<Mirror>();
  /** The last reading of each disk that was in sync, for the flaw `readsOldReplicaState`. */
  readonly #readings = new Map<DrbdDisk, ObservedPair<DrbdDisk>>();

  constructor(agent: DrbdAgent, ports: HostPorts) {
    this.#agent = agent;
    this.#ports = ports;
    this.#timers = {
      after(ms, work) {
        const timer = ports.queue.after(ms, () => agent.whenAwake(work), undefined);
        return () => ports.queue.cancel(timer);
      },
    };
    const disks = [...ports.mirrors.values()].flatMap((mirror): DrbdDisk[] => {
      const [replica, place] = [mirror.on(agent.machine.node), drbdDevice(mirror.guest)];
      return replica === undefined ? [] : [{ place, location: place, mirror, replica }];
    });
    const disksOf = (xml: string) => disks.filter(({ place }) => xml.includes(place));
    const diskOf = (guest: string) => disks.find(({ mirror }) => mirror.guest === guest);
    this.storage = {
      isReplicated: ({ replicas, xml }) => replicas !== undefined || disksOf(xml).length > 0,
      disksOfRecord: ({ xml }) => disksOf(xml),
      disksOfDefinition: disksOf,
      read: (read) => this.#read(read),
      rejoin: (disk, isStale) => this.#commands.inTurn(disk.mirror, this.#rejoin(disk, isStale)),
    };
    this.backends = {
      get guests() {
        return disks.flatMap(({ mirror, replica }) => (replica.isAcquired ? [mirror.guest] : []));
      },
      has: (guest) => diskOf(guest)?.replica.isAcquired === true,
      disksOf,
      acquire: (acquired, request) => this.#acquire(acquired, request),
      adopt: (guest) => void Object.assign(diskOf(guest)?.replica ?? {}, { isAcquired: true }),
      release: (guest) => {
        const disk = diskOf(guest);
        return disk ? this.#commands.inTurn(disk.mirror, this.#release(disk)) : immediately(() => true);
      },
    };
  }

  *#read(disks: readonly DrbdDisk[]): Task<ObservedPairs<DrbdDisk>> {
    const pairs = new Map<string, ObservedPair<DrbdDisk>>();
    for (const disk of disks) {
      pairs.set(disk.mirror.guest, this.#observe(disk));
      // The reading is already a little out of date when the agent gets it.
      yield* this.#runTool();
    }
    return pairs;
  }

  #observe(disk: DrbdDisk): ObservedPair<DrbdDisk> {
    const { readsOldReplicaState, clearsEarly } = this.#ports.flaws;
    const pair = { ...disk.mirror.observe(disk.replica), disk, isUnmanaged: false };
    if (clearsEarly === true && this.#hasLiveUser(disk)) return { ...pair, isPeerInSync: true };
    if (readsOldReplicaState !== true || !this.#hasLiveUser(disk)) return pair;
    if (pair.isPeerInSync) this.#readings.set(disk, pair);
    return this.#readings.get(disk) ?? pair;
  }

  *#acquire(disks: readonly DrbdDisk[], request: DiskRequest): Task {
    for (const { replica } of disks) replica.isAcquired = true;
    const promotion = (disk: DrbdDisk) =>
      request.purpose === "start" ? this.#promoteForStart(disk, request) : this.#promoteForMigration(disk);
    yield* all(disks.map((disk) => this.#commands.inTurn(disk.mirror, promotion(disk))));
  }

  *#promoteForStart(disk: DrbdDisk, { guest, formerOwners, isClaimed }: DiskRequest): Task {
    const { mirror, replica } = disk;
    yield* this.#runTool();
    if (!isGood(replica)) throw new DrbdError("its replica has no up-to-date data");
    if (this.#agent.isWaived(guest)) mirror.acknowledged = Math.min(mirror.acknowledged, replica.generation);
    if (replica.isPrimary) {
      const isFenced = !replica.isSuspended && (replica.link === "connected" || replica.knowsPeerOutdated);
      if (isFenced && mirror.peerRole(replica) !== "primary") return;
      if (!(yield* this.#demote(disk))) throw new DrbdError("its replica is in use");
    }
    if (formerOwners.length > 0 && mirror.peerRole(replica) !== "secondary" && replica.link !== "standalone") {
      if (!isClaimed()) throw new DrbdError("this host has no valid claim");
      mirror.disconnect(replica);
    } else if (!(yield* this.#settles(() => mirror.peerRole(replica) !== "primary")))
      throw new DrbdError("the other replica is still primary");
    const promotion = response((respond) => mirror.promote(replica, () => this.#agent.whenAwake(respond)));
    yield* within(this.#timers, promotionTimeoutMs, promotion);
    if (!replica.isPrimary) throw new DrbdError("its replica cannot be promoted");
  }

  *#promoteForMigration({ mirror, replica }: DrbdDisk): Task {
    yield* this.#runTool();
    if (!mirror.promoteSecond(replica.node)) throw new DrbdError("its replicas are not in sync");
  }

  *#release(disk: DrbdDisk): Task<boolean> {
    yield* this.#runTool();
    if (disk.replica.isPrimary && !(yield* this.#demote(disk))) return false;
    disk.replica.isAcquired = false;
    return true;
  }

  *#rejoin(disk: DrbdDisk, isStale: boolean): Task {
    const { mirror, replica } = disk;
    yield* this.#runTool();
    if (replica.isSuspended && !this.#hasLiveUser(disk)) mirror.demote(replica);
    mirror.reconnect(replica, isStale && !replica.isPrimary);
  }

  /** Returns false if a process keeps the device open. */
  *#demote(disk: DrbdDisk): Task<boolean> {
    const isClosed = yield* this.#settles(() => !this.#hasLiveUser(disk));
    if (isClosed) disk.mirror.demote(disk.replica);
    return isClosed;
  }

  *#settles(isSettled: () => boolean): Task<boolean> {
    for (let waitedMs = 0; !isSettled() && waitedMs < settleMs; waitedMs += pollMs) yield* sleep(this.#timers, pollMs);
    return isSettled();
  }

  #hasLiveUser({ mirror }: DrbdDisk): boolean {
    return this.#agent.machine.hypervisor.processes.get(mirror.guest)?.isDying === false;
  }

  #runTool(): Task {
    return sleep(this.#timers, this.#ports.steady ? 10 : this.#ports.random.between(5, 50));
  }
}
