/** This host's half of each DRBD volume: a logical volume for the data, one for the metadata, and the resource file. */
import { rmSync } from "node:fs";
import { hostname } from "node:os";
import { volumeNameIn } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import { isPoolHost, isSameStorage } from "@berth/runtime/config/pool";
import { syncDirectory, writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { runTool, ToolError } from "../run-tool.ts";
import { endToolsOn } from "../tool-processes.ts";
import { afterUdev, attachAndConnect, deviceBytes, drbdadm, findTakenSlots, replicaState } from "./drbd-device.ts";
import {
  devicePath,
  readResource,
  resourceDirectory,
  resourceNames,
  resourcePath,
  resourceText,
  slots,
  type VolumeResource,
} from "./drbd-resource-file.ts";
import { erase } from "./erase.ts";
import { probeLink } from "./link-probe.ts";
import {
  dataPath,
  digestOf,
  lvm,
  metadataBytes,
  removeVolumes,
  report,
  tagOptions,
  volumesIn,
} from "./logical-volumes.ts";
import type { VolumeMark } from "./owner-mark.ts";
import type { ReplicaRequest, ReplicaResponse } from "./replica-calls.ts";
import { bytesPerSecondOf, type Progress } from "./transfer.ts";

export class LocalReplicas {
  readonly #fencePeer: string;
  readonly #fleet: string;
  readonly #queues = new Map<string, Promise<unknown>>();
  readonly #erasures = new Map<string, { readonly stop: AbortController; fraction: number }>();

  constructor(fencePeer: string, fleet: string) {
    this.#fleet = fleet;
    this.#fencePeer = fencePeer;
  }

  get names(): readonly string[] {
    return resourceNames();
  }

  isChanging(name: string): boolean {
    return this.#queues.has(name);
  }

  /** Runs `work` between the calls that change the replica, unless one of them has removed it. */
  async change(name: string, work: (resource: VolumeResource) => Promise<unknown>): Promise<void> {
    await this.#inTurn(name, async () => {
      const resource = readResource(name);
      if (resource !== undefined) await work(resource);
    });
  }

  /** Tags the logical volumes of a replica that release 0.4.0 has created. LVM changes only its own metadata. */
  async adopt(resource: VolumeResource): Promise<void> {
    const { name, pool } = resource;
    const volumes = await volumesIn(pool.group);
    const untagged = [name, `${name}-meta`].filter((each) => volumes.has(each) && !volumes.get(each)?.fleet);
    if (untagged.length > 0)
      await lvm("lvchange", ...tagOptions(this.#markOf(resource)), ...untagged.map((each) => `${pool.group}/${each}`));
  }

  async surveyReplicas({ pool }: ReplicaRequest<"surveyReplicas">): Promise<ReplicaResponse<"surveyReplicas">> {
    const [takenSlots, sizes, volumes] = await Promise.all([
      findTakenSlots(),
      report("vgs", "vg_size,vg_free,vg_extent_size", pool.group),
      volumesIn(pool.group),
    ]);
    // A logical volume that names no hosts is listed in each pool of its group.
    const isInPool = (name: string) => {
      const described = readResource(name)?.pool;
      const hosts = volumes.get(name)?.mark?.hosts ?? [];
      return described ? isSameStorage(described, pool) : hosts.every((host) => isPoolHost(pool, host));
    };
    const names = [...new Set([...volumes.keys(), ...this.names])].filter(volumeNameIn).filter(isInPool);
    const [totalBytes = 0, freeBytes = 0, extentBytes] = sizes[0]?.map(Number) ?? [];
    return { node: hostname(), names, takenSlots, totalBytes, freeBytes, extentBytes };
  }

  async readReplica({ pool, name }: ReplicaRequest<"readReplica">): Promise<ReplicaResponse<"readReplica">> {
    const [volumes, resource] = [await volumesIn(pool.group), readResource(name)];
    const hasData = [name, `${name}-meta`].every((each) => volumes.get(each)?.isWhole);
    const state = resource === undefined ? "" : replicaState(resource);
    // Release 0.4.0 has set no tag, but has written a file with the pool's group and hosts.
    const isDescribed = resource !== undefined && isSameStorage(resource.pool, pool);
    const { fleet = isDescribed ? this.#fleet : undefined, mark } = volumes.get(name) ?? {};
    return {
      ...(fleet !== undefined && { fleet }),
      ...(mark && { mark }),
      ...(resource && { resource }),
      hasData,
      isPrimary: state.includes("ro:Primary"),
      disk: /ds:(\w+)/.exec(state)?.[1] ?? "down",
    };
  }

  async probeLink({ nodes, slot }: VolumeResource): Promise<ReplicaResponse<"probeLink">> {
    const [own, peer] = nodes[0]?.name === hostname() ? nodes : nodes.toReversed();
    return { isConnected: await probeLink(own?.address ?? "", peer?.address ?? "", slots.firstPort + slot) };
  }

  createReplica(resource: VolumeResource): Promise<object> {
    const { name, pool, bytes } = resource;
    return this.#erasing(name, async (progress) => {
      if (readResource(name) !== undefined || (await volumesIn(pool.group)).has(name))
        throw new AgentError("REFUSED", `${pool.group}/${name} already exists`);
      await this.#allocate(resource);
      await this.#createVolume(resource, name, bytes);
      await erase(dataPath(resource), [0, bytes], progress, bytesPerSecondOf(pool));
      await this.#createMetadata(resource);
      await drbdadm("up", name);
    });
  }

  extendReplica({ name, bytes, pool }: VolumeResource): Promise<object> {
    return this.#erasing(name, async (progress) => {
      const resource = requireResource(name);
      const { group } = resource.pool;
      const [used, volumes] = [Math.max(resource.bytes, deviceBytes(resource)), await volumesIn(group)];
      for (const [volume, size] of [
        [`${name}-meta`, metadataBytes(bytes)],
        [name, bytes],
      ] as const)
        if ((volumes.get(volume)?.bytes ?? 0) < size) await lvm("lvextend", `--size=${size}b`, `${group}/${volume}`);
      if (used < bytes) await erase(dataPath(resource), [used, bytes], progress, bytesPerSecondOf(pool));
    });
  }

  async followErasure({ name, stop }: ReplicaRequest<"followErasure">): Promise<ReplicaResponse<"followErasure">> {
    const erasure = this.#erasures.get(name);
    if (stop) erasure?.stop.abort(new AgentError("ABORTED", "the zeroing was stopped"));
    return { fraction: erasure?.fraction };
  }

  /** Only an attached device shows how much of its logical volume it uses. */
  async shrinkReplica(volume: ReplicaRequest<"shrinkReplica">): Promise<object> {
    const { name } = volume;
    await this.followErasure({ ...volume, stop: true });
    await this.change(name, async (resource) => {
      if (!/ ds:(?!Diskless|Failed)/.test(replicaState(resource))) return;
      await endToolsOn(dataPath(resource));
      const { group } = resource.pool;
      const [extentBytes = 0] = (await report("vgs", "vg_extent_size", group)).flat().map(Number);
      const used = Math.ceil(Math.max(resource.bytes, deviceBytes(resource)) / extentBytes) * extentBytes;
      if (((await volumesIn(group)).get(name)?.bytes ?? 0) > used)
        await lvm("lvreduce", "--force", "--yes", `--size=${used}b`, `${group}/${name}`);
    });
    return {};
  }

  describeReplica({ name, bytes }: VolumeResource): Promise<object> {
    return this.#inTurn(name, async () => {
      const resource = requireResource(name);
      this.#write({ ...resource, bytes: Math.max(bytes, resource.bytes) });
    });
  }

  restoreReplica(resource: VolumeResource): Promise<object> {
    return this.#inTurn(resource.name, async () => {
      const found = await this.readReplica(resource);
      if (found.resource === undefined) await this.#allocate(resource);
      if (!found.hasData) {
        await removeVolumes(resource);
        await this.#createVolume(resource, resource.name, resource.bytes);
        await this.#createMetadata(resource);
      }
      await bringUp(resource);
    });
  }

  async measureReplica(volume: ReplicaRequest<"measureReplica">): Promise<ReplicaResponse<"measureReplica">> {
    await lvm("lvchange", "--activate=y", `${volume.pool.group}/${volume.name}-meta`);
    // drbdmeta wants a minor that is not in use, and this one is beyond the pools' slots.
    const minor = String(slots.firstMinor + slots.count);
    const command = ["drbdmeta", minor, "v08", `${dataPath(volume)}-meta`, "flex-external", "show-gi"] as const;
    const text = await runTool(command, { package: "drbd-utils", timeoutMs: 60_000 });
    return { bytes: 512 * Number(/last agreed size: .*\((\d+) sectors\)/.exec(text)?.[1] ?? 0) };
  }

  async digestReplica({ name, offset, bytes }: ReplicaRequest<"digestReplica">) {
    return { digest: await digestOf(requireResource(name), offset, bytes) };
  }

  /** DRBD refuses to take a device down that a guest has open. */
  async removeReplica(volume: ReplicaRequest<"removeReplica">): Promise<object> {
    const { name } = volume;
    await this.followErasure({ ...volume, stop: true });
    for (const path of [devicePath(name), dataPath(volume)]) await endToolsOn(path);
    return this.#inTurn(name, async () => {
      if (readResource(name) !== undefined) await afterUdev("down", name);
      await removeVolumes(volume);
      rmSync(resourcePath(name), { force: true });
      syncDirectory(resourceDirectory);
    });
  }

  /** Takes the resource's slot. A file that drbdadm rejects would stop it for every resource, so that is taken back. */
  #allocate(resource: VolumeResource): Promise<object> {
    return this.#inTurn("", async () => {
      if ((await findTakenSlots()).includes(resource.slot))
        throw new AgentError(
          "OPERATION_FAILED",
          `port ${slots.firstPort + resource.slot} or its DRBD minor is taken on ${hostname()}`,
        );
      this.#write(resource);
      await drbdadm("sh-dev", `${resource.name}/0`).catch((error: unknown) => {
        rmSync(resourcePath(resource.name));
        throw error;
      });
    });
  }

  #markOf({ mark, pool }: VolumeResource): VolumeMark {
    return { ...mark, fleet: this.#fleet, hosts: pool.hosts.map(({ host }) => host) };
  }

  async #createVolume(resource: VolumeResource, name: string, bytes: number): Promise<void> {
    const options = ["--yes", "--zero=n", "--wipesignatures=n", `--size=${bytes}b`, `--name=${name}`];
    await lvm("lvcreate", ...options, ...tagOptions(this.#markOf(resource)), resource.pool.group);
  }

  /** The metadata gets its name last, so that DRBD never reads what an earlier volume has left in those extents. */
  async #createMetadata(resource: VolumeResource): Promise<void> {
    const { name, pool, bytes, slot } = resource;
    const draft = `${dataPath(resource)}-draft`;
    await this.#createVolume(resource, `${name}-draft`, metadataBytes(bytes));
    await erase(draft, [0, (await volumesIn(pool.group)).get(`${name}-draft`)?.bytes ?? metadataBytes(bytes)]);
    const minor = String(slots.firstMinor + slot);
    await runTool(["drbdmeta", "--force", minor, "v08", draft, "flex-external", "create-md"], { timeoutMs: 60_000 });
    await lvm("lvrename", pool.group, `${name}-draft`, `${name}-meta`);
  }

  /** The rate limit is that of the declared pool, which can change, so the file does not keep it. */
  #write(resource: VolumeResource): void {
    const { mibPerSecond: _, ...pool } = resource.pool;
    writeFileAtomically(resourcePath(resource.name), resourceText({ ...resource, pool }, this.#fencePeer));
  }

  /** The work can be stopped from its request on, also while it waits for its turn. */
  #erasing(name: string, work: (progress: Progress) => Promise<void>): Promise<object> {
    const erasure = { stop: new AbortController(), fraction: 0 };
    // The host that has asked for an earlier erasure has given its job up.
    this.#erasures.get(name)?.stop.abort(new AgentError("ABORTED", "the zeroing has begun again"));
    this.#erasures.set(name, erasure);
    const onProgress = (fraction: number) => Object.assign(erasure, { fraction });
    return this.#inTurn(name, () => work({ signal: erasure.stop.signal, onProgress })).finally(() => {
      if (this.#erasures.get(name) === erasure) this.#erasures.delete(name);
    });
  }

  async #inTurn(name: string, work: () => Promise<void>): Promise<object> {
    const result = (this.#queues.get(name) ?? Promise.resolve()).then(work, work);
    this.#queues.set(name, result);
    try {
      await result;
      return {};
    } catch (error) {
      // drbdadm quotes the command that has failed.
      throw error instanceof ToolError
        ? new ToolError(error.summary, error.exit, error.output.replace(/--shared-secret=\S+/g, ""))
        : error;
    } finally {
      if (this.#queues.get(name) === result) this.#queues.delete(name);
    }
  }
}

export function requireResource(name: string): VolumeResource {
  const resource = readResource(name);
  if (resource === undefined) throw new AgentError("OPERATION_FAILED", `${hostname()} has no ${resourcePath(name)}`);
  return resource;
}

/** Brings a replica up. It initializes nothing. */
export async function bringUp(resource: VolumeResource): Promise<void> {
  const { name, pool } = resource;
  await lvm("lvchange", "--activate=y", `${pool.group}/${name}`, `${pool.group}/${name}-meta`);
  await attachAndConnect(resource);
}
