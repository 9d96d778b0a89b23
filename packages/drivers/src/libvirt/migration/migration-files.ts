import { hash, randomUUID } from "node:crypto";
import { chmod, chown, mkdir } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { descend, newElement, textOf, writeXml } from "@berth/domain-xml";
import { Semaphore } from "@berth/runtime/process/semaphore";
import type { Connection, StoragePool } from "node-libvirt";
import type { MigrationSockets, RunningDisk } from "../../migration-driver.ts";
import { rootOf } from "./running-disks.ts";

/**
 * libvirt's AppArmor profile lets only the guest's own QEMU use `*.tunnelmigrate.dest.NAME` in directories below
 * /run/libvirt.
 */
const directory = "/run/libvirt/berth";

export async function migrationSockets({ host }: Connection, guest: string): Promise<MigrationSockets> {
  const group = /<baselabel type='\w+'>\+\d+:\+(\d+)</.exec(await host.capabilities())?.[1];
  await mkdir(directory, { recursive: true });
  if (group !== undefined) await chown(directory, -1, Number(group));
  await chmod(directory, 0o770);
  return migrationSocketPaths(guest);
}

export function migrationSocketPaths(guest: string): MigrationSockets {
  // A socket path is limited to 107 bytes, and must be valid in a URI.
  const name = /^[\w.-]{1,64}$/.test(guest) ? guest : hash("sha1", guest);
  return {
    memory: join(directory, `m.tunnelmigrate.dest.${name}`),
    disks: join(directory, `d.tunnelmigrate.dest.${name}`),
  };
}

/** Serializes disk creation, because libvirt refuses to refresh a pool while it creates a volume there. */
const mutex = new Semaphore(1);

/** Creates an empty disk through its directory's pool, or through a temporary pool if there is none. */
export function createEmptyDisk(connection: Connection, disk: RunningDisk): Promise<void> {
  const { pools, volumes } = connection;
  return mutex.run(async () => {
    const known = await poolOf(connection, dirname(disk.path));
    const pool = known ?? (await pools.createXml(poolXml(dirname(disk.path))));
    if (!(await pools.isActive(pool))) await pools.create(pool);
    try {
      await pools.refresh(pool);
      await volumes.create(pool, volumeXml(disk));
    } finally {
      if (known === undefined) await pools.destroy(pool);
    }
  });
}

async function poolOf({ pools }: Connection, path: string): Promise<StoragePool | undefined> {
  for (const pool of await pools.list()) {
    const target = descend(rootOf(await pools.xml(pool)), "target", "path");
    if (target !== undefined && join(textOf(target), ".") === path) return pool;
  }
  return undefined;
}

function poolXml(path: string): string {
  const target = newElement("target", {}, [newElement("path", {}, [path])]);
  return writeXml(newElement("pool", { type: "dir" }, [newElement("name", {}, [`berth-${randomUUID()}`]), target]));
}

function volumeXml({ path, format, capacityBytes }: RunningDisk): string {
  // The older qcow2 version, which is libvirt's default, would allocate space for zeros.
  const compat = format === "qcow2" ? newElement("compat", {}, ["1.1"]) : undefined;
  return writeXml(
    newElement("volume", {}, [
      newElement("name", {}, [basename(path)]),
      newElement("capacity", { unit: "bytes" }, [String(capacityBytes)]),
      newElement("allocation", {}, ["0"]),
      newElement("target", {}, [newElement("format", { type: format }), compat]),
    ]),
  );
}
