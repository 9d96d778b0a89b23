import { randomBytes, randomInt } from "node:crypto";
import { existsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { newElement } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import type { PoolOf } from "@berth/runtime/config/pool";
import { runTool } from "../run-tool.ts";
import { devicePath, slots, type VolumeResource } from "./drbd-resource-file.ts";
import {
  afterUdev,
  allocatedBytes,
  deviceBytes,
  drbdadm,
  type ReplicaCall,
  type ReplicaRequest,
  type ReplicaResponse,
  replicaState,
  requireResource,
} from "./local-replicas.ts";
import type { OpenVolume, Space, Volumes } from "./volumes.ts";

export type CallReplica = <Call extends ReplicaCall>(
  host: string,
  call: Call,
  request: ReplicaRequest<Call>,
) => Promise<ReplicaResponse<Call>>;

const waitMs = 40_000;
const inSync = /cs:Connected .* ds:UpToDate\/UpToDate/;

/** Volumes that two hosts mirror. Any host can list and remove them; the other methods need one of the two. */
export class DrbdVolumes implements Volumes {
  readonly #pool: PoolOf<"drbd">;
  readonly #call: CallReplica;

  constructor(pool: PoolOf<"drbd">, call: CallReplica) {
    this.#pool = pool;
    this.#call = call;
  }

  async space(): Promise<Space | undefined> {
    return (await this.#onBoth("surveyReplicas", { pool: this.#pool })).sort((a, b) => a.freeBytes - b.freeBytes)[0];
  }

  async list(): Promise<readonly string[]> {
    return [...new Set((await this.#onBoth("surveyReplicas", { pool: this.#pool })).flatMap(({ names }) => names))];
  }

  disk(name: string) {
    return newElement("disk", { type: "block", device: "disk" }, [
      newElement("driver", { name: "qemu", type: "raw", cache: "none" }),
      newElement("source", { dev: devicePath(name) }),
    ]);
  }

  /** Each host marks its replica with its own fleet. */
  async create(name: string, bytes: number): Promise<void> {
    const pool = this.#pool;
    const surveys = await this.#onBoth("surveyReplicas", { pool });
    const taken = new Set(surveys.flatMap(({ takenSlots }) => takenSlots));
    const free = Array.from({ length: slots.count }, (_, slot) => slot).filter((slot) => !taken.has(slot));
    if (free.length === 0) throw new AgentError("REFUSED", `all ${slots.count} ports for DRBD volumes are taken`);
    // Each host refuses a slot that it has given away. A random one makes that rare for jobs that run at the same time.
    const slot = free[randomInt(free.length)] ?? 0;
    const nodes = surveys.map(({ node }, index) => ({ name: node, address: pool.hosts[index]?.address ?? "" }));
    const resource = { version: 1, name, pool, nodes, slot, bytes, secret: randomBytes(24).toString("hex") } as const;
    await this.#onBoth("createReplica", resource);
    const ports = `${slots.firstPort} to ${slots.firstPort + slots.count - 1}`;
    await until(resource, /cs:Connected/, `its replicas do not connect; open the TCP ports ${ports} between the hosts`);
    // Both replicas hold zeros, so there is nothing to synchronize.
    await drbdadm("--", "--clear-bitmap", "new-current-uuid", `${name}/0`);
    await until(resource, inSync, "its replicas are not in sync");
    // The handler lets only a recorded disk continue alone, and would block the copy forever if the peer failed.
    await drbdadm("disk-options", "--fencing=dont-care", name);
    await drbdadm("primary", name);
  }

  async fleets(name: string): Promise<readonly string[]> {
    return (await this.replicas(name)).flatMap(({ fleet }) => fleet ?? []);
  }

  async isIntact(name: string): Promise<boolean> {
    return (await this.replicas(name)).some(({ hasData }) => hasData);
  }

  async seal(name: string, isInUse: boolean): Promise<void> {
    await runTool(["sync", devicePath(name)], { timeoutMs: 600_000 });
    await drbdadm("disk-options", "--fencing=resource-and-stonith", name);
    await until(requireResource(name), inSync, "its replicas are not in sync");
    if (!isInUse) await afterUdev("secondary", name);
  }

  /** Promotes this replica for the time, which DRBD refuses if the other is primary. */
  async open(name: string): Promise<OpenVolume> {
    const wasPrimary = requireInSync(requireResource(name)).includes("ro:Primary");
    if (!wasPrimary) await drbdadm("primary", name);
    return {
      path: devicePath(name),
      format: "raw",
      [Symbol.asyncDispose]: async () => (wasPrimary ? undefined : afterUdev("secondary", name)),
    };
  }

  async size(name: string): Promise<number> {
    return deviceBytes(requireResource(name));
  }

  /** For each host, its replica and the space that a growth would take there. */
  async surveyGrowth(name: string, bytes: number) {
    const surveys = await this.#onBoth("surveyReplicas", { pool: this.#pool });
    const size = await this.size(name);
    return (await this.replicas(name)).map((replica, index) => {
      const { freeBytes = 0, extentBytes } = surveys[index] ?? {};
      return {
        ...replica,
        freeBytes,
        neededBytes: allocatedBytes(bytes, extentBytes) - allocatedBytes(size, extentBytes),
      };
    });
  }

  async grow(name: string, bytes: number): Promise<void> {
    if ((await this.size(name)) >= bytes) return;
    const resource = { ...requireResource(name), bytes };
    requireInSync(resource);
    await this.#onBoth("extendReplica", resource);
    // A replica may fail to attach while its file states a size that DRBD has not taken yet. Erasing can take hours,
    // so both agents and both replicas are checked again before the files change.
    await this.replicas(name);
    await using _primary = await this.open(name);
    await this.#onBoth("describeReplica", resource);
    await drbdadm("--", "--assume-clean", "resize", name);
    await until(resource, inSync, "it has not grown");
  }

  /** The primary goes first, because it would call the handler if its peer left. */
  async remove(name: string): Promise<void> {
    const replicas = await this.replicas(name);
    for (const { host } of replicas.sort((a, b) => Number(b.isPrimary) - Number(a.isPrimary)))
      await this.#call(host, "removeReplica", { pool: this.#pool, name });
  }

  async replicas(name: string) {
    const found = await this.#onBoth("readReplica", { pool: this.#pool, name });
    return found.map((replica, index) => ({ ...replica, host: this.#pool.hosts[index]?.host ?? "" }));
  }

  async restore(host: string, resource: VolumeResource): Promise<void> {
    await this.#call(host, "restoreReplica", resource);
  }

  /** Waits for both hosts even if one fails, so that no cleanup overtakes the other's work. */
  async #onBoth<Call extends ReplicaCall>(call: Call, request: ReplicaRequest<Call>): Promise<ReplicaResponse<Call>[]> {
    const calls = this.#pool.hosts.map(({ host }) => this.#call(host, call, request));
    await Promise.allSettled(calls);
    return Promise.all(calls);
  }
}

function requireInSync(resource: VolumeResource): string {
  const state = replicaState(resource);
  if (inSync.test(state)) return state;
  throw new AgentError(
    "OPERATION_FAILED",
    `the replicas of ${resource.name} are not in sync (${state || "it is down"})`,
  );
}

async function until(resource: VolumeResource, state: RegExp, problem: string): Promise<void> {
  const isMet = () =>
    state.test(replicaState(resource)) &&
    existsSync(devicePath(resource.name)) &&
    deviceBytes(resource) >= resource.bytes;
  for (const endMs = performance.now() + waitMs; !isMet(); await delay(100))
    if (performance.now() > endMs)
      throw new AgentError("OPERATION_FAILED", `${resource.name}: ${problem} (${replicaState(resource)})`);
}
