/** This host's half of each DRBD volume: a logical volume for the data, one for the metadata, and the resource file. */
import { readdirSync, rmSync } from "node:fs";
import { hostname } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { volumeNameIn } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import { isPoolHost } from "@berth/runtime/config/pool";
import { syncDirectory, writeFileAtomically } from "@berth/runtime/state/atomic-file";
import * as z from "zod";
import { drbdEnvironment } from "../drbd/config.ts";
import { readAttribute } from "../kernel-files.ts";
import { configWithoutGuests, lvmTool } from "../lvm/device-filter.ts";
import { runTool, ToolError } from "../run-tool.ts";
import { endToolsOn } from "../tool-processes.ts";
import {
  devicePath,
  readResource,
  resourceDirectory,
  resourceName,
  resourceNames,
  resourcePath,
  resourceSchema,
  resourceText,
  slots,
  type VolumeResource,
} from "./drbd-resource-file.ts";

const { pool } = resourceSchema.shape;
const named = z.object({ pool, name: resourceName });
const nothing = z.object({});

/** The calls to a host of the pool. Their names and fields are part of the wire format. */
export const replicaCalls = {
  surveyReplicas: [
    z.object({ pool }),
    z.object({
      node: z.string(),
      names: z.array(z.string()),
      takenSlots: z.array(z.int()),
      totalBytes: z.number(),
      freeBytes: z.number(),
      /** Hosts of release 0.4.0 send none. */
      extentBytes: z.number().optional(),
    }),
  ],
  /** `disk` is DRBD's state of the local disk. `hasData` is false unless both logical volumes are whole. */
  readReplica: [
    named,
    z.object({
      resource: resourceSchema.optional(),
      hasData: z.boolean(),
      isPrimary: z.boolean(),
      disk: z.string(),
      /** Absent if the replica does not show its fleet, or the host has release 0.4.0. */
      fleet: z.string().optional(),
    }),
  ],
  createReplica: [resourceSchema, nothing],
  /** Adds an erased extension, which the device does not use yet. */
  extendReplica: [resourceSchema, nothing],
  describeReplica: [resourceSchema, nothing],
  /** Recreates what is missing. DRBD fills a replica with new metadata from its peer, and never the reverse. */
  restoreReplica: [resourceSchema, nothing],
  removeReplica: [named, nothing],
} as const;

type Calls = typeof replicaCalls;
export type ReplicaCall = keyof Calls;
export type ReplicaRequest<Call extends ReplicaCall> = z.infer<Calls[Call][0]>;
export type ReplicaResponse<Call extends ReplicaCall> = z.infer<Calls[Call][1]>;

/** Begins the LVM tag that states a replica's fleet. The digit is the version of the format. */
const fleetTag = "berth-fleet-1=";
const mebibyte = 2 ** 20;
const eraseTimeoutMs = 86_400_000;

export function drbdadm(...args: readonly string[]): Promise<string> {
  return runTool(["drbdadm", ...args], { env: drbdEnvironment, package: "drbd-utils", timeoutMs: 60_000 });
}

/** Repeats a command that needs the device closed, because udev opens it for a moment after each writer. */
export async function afterUdev(command: "secondary" | "down", name: string, attempts = 20): Promise<void> {
  await drbdadm(command, name).catch(async (error: unknown) => {
    if (attempts === 1 || (error instanceof ToolError && error.exit === "timeout")) throw error;
    await delay(250);
    await afterUdev(command, name, attempts - 1);
  });
}

async function lvm(command: string, ...args: readonly string[]): Promise<string> {
  return runTool(["lvm", command, ...(await configWithoutGuests()), ...args], { ...lvmTool, timeoutMs: 120_000 });
}

/** The line of /proc/drbd, such as `cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate`. Empty if it is down. */
export function replicaState({ slot }: VolumeResource): string {
  return (
    new RegExp(`^ *${slots.firstMinor + slot}: (cs:.* ds:.*)`, "m").exec(readAttribute("/proc/drbd") ?? "")?.[1] ?? ""
  );
}

export function deviceBytes({ slot }: VolumeResource): number {
  return 512 * Number(readAttribute(`/sys/block/drbd${slots.firstMinor + slot}/size`) ?? 0);
}

export class LocalReplicas {
  readonly #fencePeer: string;
  readonly #fleet: string;
  readonly #queues = new Map<string, Promise<unknown>>();

  constructor(fencePeer: string, fleet: string) {
    this.#fleet = fleet;
    this.#fencePeer = fencePeer;
  }

  get names(): readonly string[] {
    return resourceNames();
  }

  /** Brings a resource up after a reboot. It initializes nothing. */
  start(name: string): Promise<object> {
    return this.#inTurn(name, async () => {
      const resource = readResource(name);
      if (resource !== undefined && replicaState(resource) === "") await bringUp(resource);
    });
  }

  async surveyReplicas({
    pool: { group },
  }: ReplicaRequest<"surveyReplicas">): Promise<ReplicaResponse<"surveyReplicas">> {
    const [takenSlots, sizes, volumes] = await Promise.all([
      findTakenSlots(),
      report("vgs", "vg_size,vg_free,vg_extent_size", group),
      volumesIn(group),
    ]);
    const names = new Set([
      ...volumes.keys(),
      ...this.names.filter((name) => readResource(name)?.pool.group === group),
    ]);
    const [totalBytes = 0, freeBytes = 0, extentBytes] = sizes[0]?.map(Number) ?? [];
    return { node: hostname(), names: [...names].filter(volumeNameIn), takenSlots, totalBytes, freeBytes, extentBytes };
  }

  async readReplica({
    pool: { group, hosts },
    name,
  }: ReplicaRequest<"readReplica">): Promise<ReplicaResponse<"readReplica">> {
    const [resource, volumes] = [readResource(name), await volumesIn(group)];
    const hasData = [name, `${name}-meta`].every((each) => volumes.get(each)?.isWhole);
    const state = resource === undefined ? "" : replicaState(resource);
    // Release 0.4.0 has set no tag, but has written a file with the pool's group and hosts.
    const isDescribed = resource?.pool.group === group && hosts.every(({ host }) => isPoolHost(resource.pool, host));
    const fleet = volumes.get(name)?.fleet ?? (isDescribed ? this.#fleet : undefined);
    return {
      ...(fleet !== undefined && { fleet }),
      ...(resource && { resource }),
      hasData,
      isPrimary: state.includes("ro:Primary"),
      disk: /ds:(\w+)/.exec(state)?.[1] ?? "down",
    };
  }

  createReplica(resource: VolumeResource): Promise<object> {
    return this.#inTurn(resource.name, async () => {
      const {
        name,
        pool: { group },
      } = resource;
      if (readResource(name) !== undefined || (await volumesIn(group)).has(name))
        throw new AgentError("REFUSED", `${group}/${name} already exists`);
      await this.#allocate(resource);
      await initialize(resource, this.#fleet, true);
      await drbdadm("up", name);
    });
  }

  extendReplica({ name, bytes }: VolumeResource): Promise<object> {
    return this.#inTurn(name, async () => {
      const resource = requireResource(name);
      const { group } = resource.pool;
      const [used, volumes] = [Math.max(resource.bytes, deviceBytes(resource)), await volumesIn(group)];
      for (const [volume, size] of [
        [`${name}-meta`, metadataBytes(bytes)],
        [name, bytes],
      ] as const)
        if ((volumes.get(volume)?.bytes ?? 0) < size) await lvm("lvextend", `--size=${size}b`, `${group}/${volume}`);
      if (used < bytes) await erase(`/dev/${group}/${name}`, used);
    });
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
        await initialize(resource, this.#fleet, false);
      }
      await bringUp(resource);
    });
  }

  /** DRBD refuses to take a device down that a guest has open. */
  async removeReplica(volume: ReplicaRequest<"removeReplica">): Promise<object> {
    const {
      name,
      pool: { group },
    } = volume;
    for (const path of [devicePath(name), `/dev/${group}/${name}`]) await endToolsOn(path);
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

  #write(resource: VolumeResource): void {
    writeFileAtomically(resourcePath(resource.name), resourceText(resource, this.#fencePeer));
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

/** What a replica of this size takes from its group. */
export function allocatedBytes(bytes: number, extentBytes = 1): number {
  return (Math.ceil(bytes / extentBytes) + Math.ceil(metadataBytes(bytes) / extentBytes)) * extentBytes;
}

/** The bitmap has one bit for 4 KiB. */
function metadataBytes(bytes: number): number {
  return (Math.ceil(bytes / 32_768 / mebibyte) + 1) * mebibyte;
}

/** The metadata gets its name last, so that DRBD never reads what an earlier volume has left in those extents. */
async function initialize(
  { name, pool: { group }, bytes, slot }: VolumeResource,
  fleet: string,
  erasesData: boolean,
): Promise<void> {
  const create = (volume: string, size: number) =>
    lvm(
      "lvcreate",
      "--yes",
      "--zero=n",
      "--wipesignatures=n",
      `--size=${size}b`,
      `--name=${volume}`,
      `--addtag=${fleetTag}${fleet}`,
      group,
    );
  await create(name, bytes);
  if (erasesData) await erase(`/dev/${group}/${name}`, 0);
  const draft = `/dev/${group}/${name}-draft`;
  await create(`${name}-draft`, metadataBytes(bytes));
  await erase(draft, 0);
  await runTool(["drbdmeta", "--force", String(slots.firstMinor + slot), "v08", draft, "flex-external", "create-md"], {
    timeoutMs: 60_000,
  });
  await lvm("lvrename", group, `${name}-draft`, `${name}-meta`);
}

/** Small steps let the program be ended. */
async function erase(device: string, offset: number): Promise<void> {
  await runTool(["blkdiscard", "--force", "--zeroout", "--step=64M", `--offset=${offset}`, device], {
    timeoutMs: eraseTimeoutMs,
  });
  await runTool(["sync", device], { timeoutMs: eraseTimeoutMs });
}

async function bringUp(resource: VolumeResource): Promise<void> {
  const {
    name,
    pool: { group },
  } = resource;
  await lvm("lvchange", "--activate=y", `${group}/${name}`, `${group}/${name}-meta`);
  await drbdadm(replicaState(resource) === "" ? "up" : "adjust", name);
}

async function removeVolumes({ name, pool: { group } }: ReplicaRequest<"removeReplica">): Promise<void> {
  const present = await volumesIn(group);
  for (const volume of [`${name}-meta`, `${name}-draft`, name])
    if (present.has(volume)) await lvm("lvremove", "--yes", `${group}/${volume}`);
}

async function report(command: "vgs" | "lvs", fields: string, group: string): Promise<string[][]> {
  const text = await lvm(command, "--noheadings", "--units=b", "--nosuffix", `--options=${fields}`, group);
  return text.split("\n").flatMap((line) => (line.trim() === "" ? [] : [line.trim().split(/\s+/)]));
}

/** The ninth attribute is `p` if a disk of the volume is missing. */
async function volumesIn(group: string) {
  const rows = await report("lvs", "lv_name,lv_size,lv_attr,lv_tags", group);
  return new Map(
    rows.map(([name = "", size, attributes = "", tags = ""]) => {
      const tag = tags.split(",").find((each) => each.startsWith(fleetTag));
      return [name, { bytes: Number(size), isWhole: attributes[8] !== "p", fleet: tag?.slice(fleetTag.length) }];
    }),
  );
}

/** Counts every configured resource, also a handwritten one that is down, and every port that is in use. */
async function findTakenSlots(): Promise<number[]> {
  const dump = await drbdadm("--dry-run", "dump-xml", "all").catch((error: unknown) => {
    if (error instanceof ToolError && error.output.includes("no resources defined")) return "";
    throw error;
  });
  const numbers = (text: string, pattern: RegExp, radix = 10) =>
    [...text.matchAll(pattern)].map(([, digits = ""]) => Number.parseInt(digits, radix));
  const sockets = ["tcp", "tcp6"].map((table) => readAttribute(`/proc/net/${table}`)).join("\n");
  const ports = [...numbers(dump, /port="(\d+)"/g), ...numbers(sockets, /^ *\d+: \w+:(\w+) \S+ 0A /gm, 16)];
  const minors = [...numbers(dump, /minor="(\d+)"/g), ...numbers(readdirSync("/sys/block").join(" "), /drbd(\d+)/g)];
  return [...ports.map((port) => port - slots.firstPort), ...minors.map((minor) => minor - slots.firstMinor)];
}
