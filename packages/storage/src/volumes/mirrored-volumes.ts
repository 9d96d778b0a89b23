/** What only volumes with a replica on each of two hosts have. */
import { randomBytes, randomInt } from "node:crypto";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { PoolOf } from "@berth/runtime/config/pool";
import { deviceBytes, isInSync, replicaState } from "./drbd-device.ts";
import { slots, type VolumeResource } from "./drbd-resource-file.ts";
import { requireResource } from "./local-replicas.ts";
import { allocatedBytes, dataPath } from "./logical-volumes.ts";
import type { ReplicaCall, ReplicaRequest, ReplicaResponse } from "./replica-calls.ts";
import type { OpenVolume } from "./transfer.ts";

export interface ReplicaHosts {
  call<Call extends ReplicaCall>(
    host: string,
    call: Call,
    request: ReplicaRequest<Call>,
  ): Promise<ReplicaResponse<Call>>;
  isMember(host: string): boolean;
}

/** Any host can read and restore replicas. The other methods need one of the pool's two hosts. */
export class MirroredVolumes {
  readonly #pool: PoolOf<"drbd">;
  readonly #hosts: ReplicaHosts;

  constructor(pool: PoolOf<"drbd">, hosts: ReplicaHosts) {
    this.#pool = pool;
    this.#hosts = hosts;
  }

  get hosts(): readonly string[] {
    return this.#pool.hosts.map(({ host }) => host);
  }

  /** A host that has left the fleet is never asked, so that the other one's replicas can be listed and deleted. */
  get members(): readonly string[] {
    return this.hosts.filter((host) => this.#hosts.isMember(host));
  }

  replicas(name: string) {
    return this.onEach("readReplica", { pool: this.#pool, name });
  }

  surveys() {
    return this.onEach("surveyReplicas", { pool: this.#pool });
  }

  /** Chooses a port and a secret for a volume. */
  async newResource(name: string, bytes: number, mark: VolumeResource["mark"]): Promise<VolumeResource> {
    const [pool, surveys] = [this.#pool, await this.surveys()];
    const taken = new Set(surveys.flatMap(({ takenSlots }) => takenSlots));
    const free = Array.from({ length: slots.count }, (_, slot) => slot).filter((slot) => !taken.has(slot));
    if (free.length === 0) throw new AgentError("REFUSED", `all ${slots.count} ports for DRBD volumes are taken`);
    // Each host refuses a slot that it has given away. A random one makes that rare for jobs that run at the same time.
    const slot = free[randomInt(free.length)] ?? 0;
    const nodes = surveys.map(({ node }, index) => ({ name: node, address: pool.hosts[index]?.address ?? "" }));
    return {
      version: 1,
      name,
      pool,
      nodes,
      slot,
      bytes,
      secret: randomBytes(24).toString("hex"),
      ...(mark && { mark }),
    };
  }

  /** Describes a volume anew whose resource file neither host has. @param hosts those with a whole replica */
  async recoverResource(name: string, hosts: readonly string[], mark: VolumeResource["mark"]): Promise<VolumeResource> {
    const request = { pool: this.#pool, name };
    const sizes = await Promise.all(hosts.map((host) => this.#hosts.call(host, "measureReplica", request)));
    const bytes = Math.max(...sizes.map((each) => each.bytes));
    if (bytes === 0) throw new AgentError("REFUSED", "its creation has never ended, so it can only be deleted");
    return this.newResource(name, bytes, mark);
  }

  /** Returns DRBD's state on this host, unless both replicas are connected and up to date. */
  whyNotInSync(name: string): string | undefined {
    const resource = requireResource(name);
    return isInSync(resource)
      ? undefined
      : `the replicas of ${name} are not in sync (${/.* ds:\S+/.exec(replicaState(resource)) ?? "it is down"})`;
  }

  /** For each host, its replica and the space that a growth would take there. */
  async surveyGrowth(name: string, bytes: number) {
    const [surveys, size] = [await this.surveys(), deviceBytes(requireResource(name))];
    return (await this.replicas(name)).map((replica, index) => {
      const { freeBytes = 0, extentBytes } = surveys[index] ?? {};
      const neededBytes = allocatedBytes(bytes, extentBytes) - allocatedBytes(size, extentBytes);
      return { ...replica, freeBytes, neededBytes };
    });
  }

  /** Frees the extensions of an interrupted growth. Returns false if a host states the new size, which both then must. */
  async abandonGrowth(name: string, bytes: number): Promise<boolean> {
    await this.onEach("shrinkReplica", { pool: this.#pool, name });
    return (await this.replicas(name)).every(({ resource }) => (resource?.bytes ?? 0) < bytes);
  }

  async restore(host: string, resource: VolumeResource): Promise<void> {
    await this.#hosts.call(host, "restoreReplica", resource);
  }

  async digests(name: string, offset: number, bytes: number): Promise<readonly string[]> {
    return (await this.onEach("digestReplica", { pool: this.#pool, name, offset, bytes })).map(({ digest }) => digest);
  }

  /**
   * Opens this host's replica below DRBD, which would not promote it without its peer. It is only for reading, and the
   * caller must know that the replica is current and that no guest writes to it.
   */
  openAlone(name: string): OpenVolume {
    const resource = requireResource(name);
    const state = replicaState(resource);
    if (!/ ds:(?:UpToDate|Consistent)\//.test(state) || state.includes("/Primary"))
      throw new AgentError(
        "REFUSED",
        `this host has no complete and idle replica of ${name} (${state || "it is down"})`,
      );
    return {
      path: dataPath(resource),
      format: "raw",
      // The logical volume is rounded up to whole extents.
      parts: { size: resource.bytes },
      // DRBD writes past the page cache of its disk.
      options: ["-T", "none"],
      [Symbol.asyncDispose]: async () => {},
    };
  }

  /** Waits for both hosts even if one fails, so that no cleanup overtakes the other's work. */
  async onEach<Call extends ReplicaCall>(call: Call, request: ReplicaRequest<Call>) {
    const calls = this.members.map(async (host) => {
      const response = await this.#hosts.call(host, call, request).catch((error: unknown) => {
        if (!(error instanceof AgentError) || error.message.includes(host)) throw error;
        throw new AgentError(error.code, `on ${host}: ${reasonOf(error)}`);
      });
      return { ...response, host };
    });
    await Promise.allSettled(calls);
    return Promise.all(calls);
  }
}
