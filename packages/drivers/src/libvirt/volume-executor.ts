import { basename, dirname } from "node:path";
import { descend, newElement, parseXml, textOf, writeXml } from "@berth/domain-xml";
import type { GrowthStep, VolumeStep } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import { Semaphore } from "@berth/runtime/process/semaphore";
import { inspectImage } from "@berth/storage";
import type { Connection, StoragePool } from "node-libvirt";
import { isDaemonError, isLibvirtCode } from "./libvirt-failure.ts";

/** Timeout for creating a volume. A qcow2 image takes milliseconds, but much longer on a busy disk. */
const createDeadlineMs = 300_000;

/** Timeout for a running guest's process to grow a disk, which normally takes milliseconds. */
const guestDeadlineMs = 10_000;

/**
 * Storage pools let libvirt know each file and set its owner. Steps run one at a time, because libvirt refuses to
 * refresh a pool while it creates a volume there.
 */
export class VolumeExecutor {
  readonly #connection: Connection;
  readonly #mutex = new Semaphore(1);

  constructor(deps: { readonly connection: Connection }) {
    this.#connection = deps.connection;
  }

  perform(step: VolumeStep | GrowthStep): Promise<void> {
    return this.#mutex.run(() => (step.kind === "create-volume" ? this.#createVolume(step) : this.#grow(step)));
  }

  async #grow({ domain, path, capacityBytes, live }: GrowthStep): Promise<void> {
    const { domains, volumes } = this.#connection;
    if (!live) return volumes.resize(await volumes.lookupByPath(path), capacityBytes);
    const deadline = { deadlineMs: guestDeadlineMs };
    return domains.blockResize(await domains.lookupByName(domain), path, capacityBytes, { bytes: true }, deadline);
  }

  async #createVolume(step: VolumeStep): Promise<void> {
    if (await volumeExists(this.#connection, step.path)) return;
    const { pools, volumes } = this.#connection;
    const pool = await this.#poolFor(dirname(step.path));
    // The pool does not list a file that was put into its directory by other means until it is refreshed.
    await pools.refresh(pool);
    if (await volumeExists(this.#connection, step.path)) return;
    await volumes.create(pool, volumeXml(await withWholeBacking(step)), {}, { deadlineMs: createDeadlineMs });
  }

  /** Returns the active `dir` pool of a directory, and defines a persistent pool if there is none. */
  async #poolFor(directory: string): Promise<StoragePool> {
    const { pools } = this.#connection;
    const known = await pools.list();
    for (const pool of known) {
      if ((await this.#directoryOf(pool)) === directory) return this.#activated(pool);
    }
    const taken = new Set(known.map(({ name }) => name));
    const name = [basename(directory), directory.slice(1).replaceAll("/", "-")].find((wanted) => !taken.has(wanted));
    if (name === undefined || name === "") {
      throw new AgentError("OPERATION_FAILED", `no name is free for a storage pool of ${directory}`, {
        remedy: `define a dir pool with the target ${directory}`,
      });
    }
    const target = newElement("target", {}, [newElement("path", {}, [directory])]);
    const xml = writeXml(newElement("pool", { type: "dir" }, [newElement("name", {}, [name]), target]));
    return this.#activated(await pools.define(xml));
  }

  async #activated(pool: StoragePool): Promise<StoragePool> {
    const { pools } = this.#connection;
    if (await pools.isActive(pool)) return pool;
    await pools.build(pool);
    await pools.create(pool);
    if (!(await pools.autostart(pool))) await pools.setAutostart(pool, true);
    return pool;
  }

  async #directoryOf(pool: StoragePool): Promise<string | undefined> {
    const parsed = parseXml(await this.#connection.pools.xml(pool));
    const path = parsed.ok ? descend(parsed.root, "target", "path") : undefined;
    return path && textOf(path).replace(/(.)\/+$/, "$1");
  }
}

export async function volumeExists(connection: Connection, path: string): Promise<boolean> {
  try {
    // A pool lists a removed file until it is refreshed, but this call opens the file.
    await connection.volumes.info(await connection.volumes.lookupByPath(path));
    return true;
  } catch (error) {
    if (isLibvirtCode(error, "VIR_ERR_NO_STORAGE_VOL", "VIR_ERR_NO_STORAGE_POOL", "VIR_ERR_NO_SUPPORT")) return false;
    throw error;
  }
}

export async function volumeCapacity({ volumes }: Connection, path: string): Promise<number | undefined> {
  try {
    return (await volumes.info(await volumes.lookupByPath(path))).capacityBytes;
  } catch (error) {
    if (isDaemonError(error)) return undefined;
    throw error;
  }
}

/** Source: libvirt.org/formatstorage.html. Without a capacity the volume is as large as its backing image. */
/** A disk smaller than its backing image would hide the end of that. Without a capacity, libvirt takes the image's. */
async function withWholeBacking(step: VolumeStep): Promise<VolumeStep> {
  const { capacityBytes, ...withoutCapacity } = step;
  if (step.backing === undefined || capacityBytes === undefined) return step;
  const image = await inspectImage({ path: step.backing.path, use: "base" }, 0);
  return image.is === "usable" && image.bytes > capacityBytes ? withoutCapacity : step;
}

function volumeXml({ path, capacityBytes, backing }: VolumeStep): string {
  return writeXml(
    newElement("volume", {}, [
      newElement("name", {}, [basename(path)]),
      capacityBytes === undefined ? undefined : newElement("capacity", { unit: "bytes" }, [String(capacityBytes)]),
      // libvirt 9 defaults to an older format, which has no bitmaps for backups and cannot grow once it has snapshots.
      newElement("target", {}, [newElement("format", { type: "qcow2" }), newElement("compat", {}, ["1.1"])]),
      backing &&
        newElement("backingStore", {}, [
          newElement("path", {}, [backing.path]),
          newElement("format", { type: backing.format ?? "qcow2" }),
        ]),
    ]),
  );
}
