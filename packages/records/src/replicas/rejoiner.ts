import type { GuestId } from "@berth/claims";
import { reasonOf } from "@berth/model/reason-of";
import { run, type Task } from "../task.ts";
import type { ReplicaPorts } from "./replica-ports.ts";

export interface RejoinerPorts<Disk> extends ReplicaPorts<Disk> {
  isHypervisorReachable(): boolean;
  readonly diskKeeper: {
    holds(guest: GuestId): boolean;
    isPreparing(guest: GuestId): boolean;
    whileIdle(guest: GuestId, work: Task): Task;
  };
  readonly replicaKeeper: { readonly guests: Iterable<GuestId>; usersOf(resource: string): readonly GuestId[] };
}

/** Reconnects replicas. One discards its data only if no guest uses it here and the state record shows it as stale. */
export class Rejoiner<Disk> {
  readonly tickMs = 2_000;
  readonly #ports: RejoinerPorts<Disk>;
  readonly #running = new Set<GuestId>();
  readonly #problems = new Map<GuestId, string>();

  constructor(ports: RejoinerPorts<Disk>) {
    this.#ports = ports;
  }

  tick(): void {
    for (const guest of this.#ports.replicaKeeper.guests)
      if (this.#ports.isPromised(guest) && !this.#running.has(guest)) run(this.#tryRejoin(guest));
  }

  *#tryRejoin(guest: GuestId): Task {
    this.#running.add(guest);
    try {
      yield* this.#rejoin(guest);
      this.#problems.delete(guest);
    } catch (error) {
      const text = `the replica of ${guest} cannot rejoin its peer: ${reasonOf(error)}`;
      if (this.#problems.get(guest) !== text) this.#ports.log({ level: "warning", code: "REPLICA", guest, text });
      this.#problems.set(guest, text);
    } finally {
      this.#running.delete(guest);
    }
  }

  *#rejoin(guest: GuestId): Task {
    const { records, storage, replicaKeeper, diskKeeper } = this.#ports;
    const record = records.get(guest);
    for (const [resource, { disk, isPeerInSync }] of yield* storage.read(record ? storage.disksOfRecord(record) : [])) {
      if (isPeerInSync) continue;
      const users = [guest, ...replicaKeeper.usersOf(resource)];
      // Rejoining demotes a suspended primary that no process has open, and so would undo the start's promotion.
      if (users.some((user) => diskKeeper.isPreparing(user))) continue;
      const isStale = users.every((user) => this.#ports.replicasOf(user).mayDiscard(resource));
      if (!users.some((user) => this.#isInUse(user))) yield* diskKeeper.whileIdle(guest, storage.rejoin(disk, isStale));
      // Keep the data. The owner's side must reconnect too, and a killed guest cannot exit while its I/O is suspended.
      else yield* storage.rejoin(disk, false);
    }
  }

  #isInUse(guest: GuestId): boolean {
    const ports = this.#ports;
    if (!ports.isHypervisorReachable() || ports.diskKeeper.holds(guest)) return true;
    return ports.guest(guest)?.arrival !== undefined || ports.isActive(guest);
  }
}
