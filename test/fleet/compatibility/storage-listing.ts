import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Fleet } from "../../support/fleet/fleet.ts";
import { withPlaceholders } from "./comparison.ts";

const mib = 1 << 20;
const cache = new Map<string, string>();

/** Lists the shared storage and each host's own images. Hidden files are Berth's bookkeeping, and are left out. */
export async function listStorage(fleet: Fleet): Promise<Record<string, string>> {
  const local = fleet.hosts.map((host) => [`${host.name}:`, host.disk("/var/lib/libvirt/images")] as const);
  const files = new Map<string, string[]>();
  for (const [prefix, directory] of [["", fleet.storage] as const, ...local]) {
    for (const name of readdirSync(directory, { recursive: true, encoding: "utf8" })) {
      const contents = /(^|\/)\./.test(name) ? undefined : await contentsOf(join(directory, name), fleet);
      const key = prefix + withPlaceholders(name);
      if (contents !== undefined) files.set(key, [...(files.get(key) ?? []), contents]);
    }
  }
  return Object.fromEntries([...files].map(([name, same]) => [name, same.sort().join(" and ")]));
}

/** Returns the first byte of each MiB as a guest would read it, which shows both the size and the test's marks. */
async function contentsOf(path: string, fleet: Fleet): Promise<string | undefined> {
  const status = statSync(path, { throwIfNoEntry: false });
  if (status?.isFile() !== true) return undefined;
  const version = `${path} ${status.size} ${status.ctimeMs}`;
  if (!cache.has(version)) {
    const copy = join(fleet.folder, "copy.raw");
    try {
      // Only a host can resolve the paths of backing files.
      await fleet.host("h1").libvirtd.run("qemu-img", "convert", "-U", "-O", "raw", path, copy);
    } catch {
      return "unreadable";
    }
    const data = readFileSync(copy);
    cache.set(version, Array.from({ length: Math.ceil(data.length / mib) }, (_, index) => data[index * mib]).join(""));
  }
  return cache.get(version);
}
