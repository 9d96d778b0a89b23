import type { GuestId } from "@berth/claims";
import { isActive } from "@berth/model";
import { reasonOf } from "@berth/runtime/agent-error";
import type { StorageHost } from "@berth/storage";
import type { HostContext } from "../core/host-context.ts";
import type { Service } from "../core/service.ts";
import type { DiskAccess } from "./disk-access.ts";
import { type ReplicaSources, replicasOf } from "./records/replicas-of.ts";
import type { ReplicaController } from "./replica-controller.ts";
import type { ReplicaReader } from "./replica-reader.ts";

interface Dependencies extends ReplicaSources, Pick<HostContext, "eventLog" | "domains"> {
  readonly policy: Pick<HostContext["policy"], "promises">;
  readonly storageHost: StorageHost;
  readonly diskAccess: Pick<DiskAccess, "holds" | "whileIdle">;
  readonly replicaReader: ReplicaReader;
  readonly replicas: Pick<ReplicaController, "guests" | "usersOf">;
}

/** A rejoining replica discards its data only if no guest uses it here and the state record shows it as stale. */
export class ReplicaRejoin implements Service {
  readonly tickMs = 2_000;
  readonly #deps: Dependencies;
  readonly #running = new Set<GuestId>();
  readonly #problems = new Map<GuestId, string>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  tick(): void {
    const { replicas, policy } = this.#deps;
    for (const guest of replicas.guests)
      if (policy.promises.has(guest) && !this.#running.has(guest)) void this.#tryRejoin(guest);
  }

  async #tryRejoin(guest: GuestId): Promise<void> {
    this.#running.add(guest);
    try {
      await this.#rejoin(guest);
      this.#problems.delete(guest);
    } catch (error) {
      const text = `the replica of ${guest} cannot rejoin its peer: ${reasonOf(error)}`;
      if (this.#problems.get(guest) !== text)
        this.#deps.eventLog.write({ level: "warning", code: "REPLICA", guest, text });
      this.#problems.set(guest, text);
    } finally {
      this.#running.delete(guest);
    }
  }

  async #rejoin(guest: GuestId): Promise<void> {
    const { records, replicaReader, replicas, diskAccess, storageHost } = this.#deps;
    const record = records.get(guest);
    for (const [resource, pair] of await replicaReader.read(record ? replicaReader.disksOfRecord(record) : [])) {
      if (pair.isPeerInSync) continue;
      const users = new Set([guest, ...replicas.usersOf(resource)]);
      const { backend, location } = pair.disk;
      const rejoin = async (isStale: boolean) => backend.rejoin?.(location, storageHost, isStale);
      const isStale = [...users].every((user) => replicasOf(this.#deps, user).mayDiscard(resource));
      if (![...users].some((user) => this.#isInUse(user))) await diskAccess.whileIdle(guest, () => rejoin(isStale));
      // Keep the data. The owner's side must reconnect too, and a killed guest cannot exit while its I/O is suspended.
      else await rejoin(false);
    }
  }

  #isInUse(guest: GuestId): boolean {
    const { domains, diskAccess, ownership } = this.#deps;
    if (!domains.isReachable || diskAccess.holds(guest) || ownership.guest(guest)?.arrival !== undefined) return true;
    return isActive(domains.byName.get(guest)?.state ?? "shutoff");
  }
}
