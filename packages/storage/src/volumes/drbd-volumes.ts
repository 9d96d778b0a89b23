import { existsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { newElement } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import type { PoolOf } from "@berth/runtime/config/pool";
import { runTool } from "../run-tool.ts";
import { afterUdev, deviceBytes, drbdadm, replicaState } from "./drbd-device.ts";
import { devicePath, slots, type VolumeResource } from "./drbd-resource-file.ts";
import type { JobPromotions } from "./job-promotions.ts";
import { requireResource } from "./local-replicas.ts";
import { allocatedBytes } from "./logical-volumes.ts";
import { MirroredVolumes, type ReplicaHosts } from "./mirrored-volumes.ts";
import type { VolumeMark } from "./owner-mark.ts";
import { bytesPerSecondOf, type OpenVolume, type Progress } from "./transfer.ts";
import type { Capabilities, Space, Volumes } from "./volumes.ts";

const waitMs = 40_000;
const progressMs = 1_000;
const inSync = /cs:Connected .* ds:UpToDate\/UpToDate/;
const closedPorts = `open the TCP ports ${slots.firstPort} to ${slots.firstPort + slots.count - 1} between the hosts`;

/** Volumes that two hosts mirror. Any host can list and remove them; the other methods need one of the two. */
export class DrbdVolumes implements Volumes {
  readonly capabilities: Capabilities;
  readonly mirror: MirroredVolumes;
  readonly #pool: PoolOf<"drbd">;
  readonly #hosts: ReplicaHosts;
  readonly #promotions: JobPromotions;

  constructor(pool: PoolOf<"drbd">, hosts: ReplicaHosts, promotions: JobPromotions) {
    this.#pool = pool;
    this.#hosts = hosts;
    this.#promotions = promotions;
    this.mirror = new MirroredVolumes(pool, hosts);
    this.capabilities = { isGrownByQemu: false, isListedEverywhere: false, bytesPerSecond: bytesPerSecondOf(pool) };
  }

  takenBytes({ bytes }: { readonly bytes: number }, { extentBytes }: Space): number {
    return allocatedBytes(bytes, extentBytes);
  }

  async space(): Promise<Space | undefined> {
    return (await this.mirror.surveys()).sort((a, b) => a.freeBytes - b.freeBytes)[0];
  }

  async list(): Promise<readonly string[]> {
    return [...new Set((await this.mirror.surveys()).flatMap(({ names }) => names))];
  }

  disk(name: string) {
    return newElement("disk", { type: "block", device: "disk" }, [
      newElement("driver", { name: "qemu", type: "raw", cache: "none" }),
      newElement("source", { dev: devicePath(name) }),
    ]);
  }

  /** Each host marks its replica with its own fleet. */
  async create(name: string, bytes: number, { fleet: _, ...mark }: VolumeMark, progress: Progress): Promise<void> {
    const resource = await this.mirror.newResource(name, bytes, mark);
    // Erasing can take hours, and only then would DRBD try to connect.
    const links = await this.mirror.onEach("probeLink", resource);
    if (!links.some(({ isConnected }) => isConnected))
      throw new AgentError("REFUSED", `${this.mirror.hosts.join(" and ")} cannot connect; ${closedPorts}`);
    await this.#erasing("createReplica", resource, progress);
    await until(resource, /cs:Connected/, `its replicas do not connect; ${closedPorts}`);
    // Both replicas hold zeros, so there is nothing to synchronize.
    await drbdadm("--", "--clear-bitmap", "new-current-uuid", `${name}/0`);
    await until(resource, inSync, "its replicas are not in sync");
    // The handler lets only a recorded disk continue alone, and would block the copy forever if the peer failed.
    await drbdadm("disk-options", "--fencing=dont-care", name);
    await drbdadm("primary", name);
  }

  async marks(name: string): Promise<readonly VolumeMark[]> {
    return (await this.mirror.replicas(name)).flatMap(({ fleet, mark }) => (fleet ? { ...mark, fleet } : []));
  }

  async isIntact(name: string): Promise<boolean> {
    return (await this.mirror.replicas(name)).some(({ hasData }) => hasData);
  }

  async seal(name: string, isInUse: boolean): Promise<void> {
    await runTool(["sync", devicePath(name)], { timeoutMs: 600_000 });
    await drbdadm("disk-options", "--fencing=resource-and-stonith", name);
    await until(requireResource(name), inSync, "its replicas are not in sync");
    if (!isInUse) await afterUdev("secondary", name);
  }

  /** Promotes this replica for the time, which DRBD refuses if the other is primary. */
  async open(name: string): Promise<OpenVolume> {
    this.#requireInSync(name);
    await using stack = new AsyncDisposableStack();
    if (!replicaState(requireResource(name)).includes("ro:Primary")) {
      stack.use(this.#promotions.begin(name));
      await drbdadm("primary", name);
      stack.defer(() => afterUdev("secondary", name));
    }
    const opened = stack.move();
    return { path: devicePath(name), format: "raw", [Symbol.asyncDispose]: () => opened.disposeAsync() };
  }

  async size(name: string): Promise<number> {
    return deviceBytes(requireResource(name));
  }

  async grow(name: string, bytes: number, progress: Progress): Promise<void> {
    if ((await this.size(name)) >= bytes) return;
    const resource = { ...requireResource(name), pool: this.#pool, bytes };
    this.#requireInSync(name);
    await this.#erasing("extendReplica", resource, progress);
    // A replica may fail to attach while its file states a size that DRBD has not taken yet. Erasing can take hours,
    // so both agents and both replicas are checked again before the files change.
    await this.mirror.replicas(name);
    await using _primary = await this.open(name);
    await this.mirror.onEach("describeReplica", resource);
    await drbdadm("--", "--assume-clean", "resize", name);
    await until(resource, inSync, "it has not grown");
  }

  /** The primary goes first, because it would call the handler if its peer left. */
  async remove(name: string): Promise<void> {
    const replicas = await this.mirror.replicas(name);
    for (const { host } of replicas.sort((a, b) => Number(b.isPrimary) - Number(a.isPrimary)))
      await this.#hosts.call(host, "removeReplica", { pool: this.#pool, name });
  }

  /** Reports the progress of the slower host. A cancellation, or one host's failure, stops both. */
  async #erasing(call: "createReplica" | "extendReplica", resource: VolumeResource, progress: Progress): Promise<void> {
    const { signal, onProgress } = progress;
    const { members } = this.mirror;
    const failures: unknown[] = [];
    const calls = members.map((host) => this.#hosts.call(host, call, resource).catch((error) => failures.push(error)));
    const ended = Promise.all(calls).then(() => true);
    while (!(await Promise.race([ended, delay(progressMs, false, { ref: false })]))) {
      const request = { pool: this.#pool, name: resource.name, stop: signal.aborted || failures.length > 0 };
      const answers = await Promise.all(
        members.map((host) => this.#hosts.call(host, "followErasure", request).catch(() => undefined)),
      );
      const fractions = answers.flatMap((answer) => answer?.fraction ?? []);
      if (fractions.length > 0) onProgress(Math.min(...fractions));
    }
    signal.throwIfAborted();
    if (failures.length > 0) throw failures[0];
  }

  #requireInSync(name: string): void {
    const why = this.mirror.whyNotInSync(name);
    if (why !== undefined) throw new AgentError("OPERATION_FAILED", why);
  }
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
