/** Resolves `<disk type='volume'>` to a file, device or network disk. Source: libvirt.org/formatstorage.html */
import { addAbortListener } from "node:events";
import { join } from "node:path";
import { attributeOf, childNamed, childrenNamed, descend, newElement, parseXml, textOf } from "@berth/domain-xml";
import type { DiskSource } from "@berth/storage";
import { type Connection, connect, type StoragePool } from "node-libvirt";
import type { PoolLayout } from "../pool-volumes.ts";
import { isDaemonError, libvirtFailure, unreachable } from "./libvirt-failure.ts";

/**
 * The longest timeout that a timer supports. A call on a pool blocks while that pool's storage hangs, and occupies a
 * libvirtd worker even after its client has given up, so the call is never abandoned and the caller sends no other in
 * the meantime.
 */
const deadlineMs = 2 ** 31 - 1;

/** Returns the active pools by name. Reads only what libvirtd has in memory. @throws AgentError */
export async function readStoragePools(uri: string, signal: AbortSignal): Promise<ReadonlyMap<string, PoolLayout>> {
  const connection = await connect(uri, { readOnly: true, deadlineMs, signal }).catch((error: unknown) => {
    throw unreachable(uri, error);
  });
  using _abort = addAbortListener(signal, () => void connection.close());
  try {
    const layouts = new Map<string, PoolLayout>();
    for (const pool of await connection.pools.list({ active: true })) {
      const layout = await readPool(connection, pool).catch((error: unknown) => {
        // The pool was stopped in the meantime.
        if (!isDaemonError(error)) throw error;
      });
      if (layout !== undefined) layouts.set(pool.name, layout);
    }
    return layouts;
  } catch (error) {
    throw libvirtFailure(error);
  } finally {
    await connection.close();
  }
}

async function readPool({ pools, volumes }: Connection, pool: StoragePool): Promise<PoolLayout | undefined> {
  return poolLayout(await pools.xml(pool), async () => {
    const listed = await volumes.list(pool);
    return Promise.all(listed.map(async (volume) => [volume.name, await volumes.path(volume)] as const));
  });
}

/** @param listVolumes returns names and paths; called only for pools whose volume paths do not follow from the names */
export async function poolLayout(
  xml: string,
  listVolumes: () => Promise<readonly (readonly [name: string, path: string])[]>,
): Promise<PoolLayout | undefined> {
  const parsed = parseXml(xml);
  if (!parsed.ok) return undefined;
  const { root } = parsed;
  const text = (...path: [string, string]) => textOf(descend(root, ...path) ?? newElement(""));
  const source = childNamed(root, "source") ?? root;
  const servers = childrenNamed(source, "host").map((host) => attributeOf(host, "name") ?? "");
  const each = async (sourceOf: (name: string, path: string) => DiskSource) => ({
    volumes: Object.fromEntries((await listVolumes()).map(([name, path]) => [name, sourceOf(name, path)])),
  });
  switch (attributeOf(root, "type")) {
    case "dir":
    case "fs":
    case "netfs":
    case "vstorage":
      return { parent: { type: "file", place: text("target", "path"), servers: [] } };
    case "logical":
      return { parent: { type: "block", place: join("/dev", text("source", "name")), servers: [] } };
    case "rbd":
      return { parent: { type: "network", protocol: "rbd", place: text("source", "name"), servers } };
    case "disk":
    case "iscsi":
    case "scsi":
    case "mpath":
    case "zfs":
      return each((_, place) => ({ type: "block", place, servers: [] }));
    case "iscsi-direct": {
      // A volume is named `unit:0:0:LUN`.
      const target = attributeOf(childNamed(source, "device") ?? source, "path");
      return each((name) => ({
        type: "network",
        protocol: "iscsi",
        place: `${target}/${name.split(":").at(-1)}`,
        servers,
      }));
    }
    default:
      return undefined;
  }
}
