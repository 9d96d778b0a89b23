/** Hashes each version of an image once, in the background, so that no failover reads a whole image. */
import { execFile } from "node:child_process";
import { hash } from "node:crypto";
import { mkdir, readlink, rm, symlink } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import type { DiskHost } from "./classify.ts";
import { mountPointOf, statPaths } from "./inspect.ts";

/** A caller waits this long for an image that is small enough to be hashed in that time. */
const quick = { ms: 1_000, bytes: 64 * 2 ** 20 };

interface Entry {
  readonly version: string;
  digest?: string;
  done?: Promise<void>;
}

export class ImageDigests {
  readonly #directory: string;
  readonly #entries = new Map<string, Entry>();
  readonly #queues = new Map<string, Promise<unknown>>();
  readonly #end = new AbortController();

  /** @param directory keeps the results across restarts, each as the target of a link, which is written atomically */
  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Undefined until the digest of the file's current version is known, and if the file cannot be read. */
  async of(path: string, host: DiskHost): Promise<string | undefined> {
    const file = await versionOf(path, host);
    if (file === undefined) return undefined;
    const { version, bytes } = file;
    const [storedVersion, digest] = (await readlink(this.#linkOf(path)).catch(() => "")).split("=");
    if (storedVersion === version) return digest;
    const known = this.#entries.get(path);
    const entry = known?.version === version ? known : this.#begin(path, version, host);
    if (bytes <= quick.bytes) await Promise.race([entry.done, delay(quick.ms, undefined, { ref: false })]);
    return entry.digest;
  }

  stop(): void {
    this.#end.abort();
  }

  /** Reads one image per mount at a time. */
  #begin(path: string, version: string, host: DiskHost): Entry {
    const [mount, entry]: [string, Entry] = [mountPointOf(path, host), { version }];
    this.#entries.set(path, entry);
    entry.done = (this.#queues.get(mount) ?? Promise.resolve())
      .then(() => this.#hash(path, entry, host))
      .catch(() => {})
      .then(() => {
        // The next request tries again. A result that could not be stored stays in memory.
        if (entry.digest === undefined && this.#entries.get(path) === entry) this.#entries.delete(path);
      });
    this.#queues.set(mount, entry.done);
    return entry;
  }

  async #hash(path: string, entry: Entry, host: DiskHost): Promise<void> {
    if (this.#entries.get(path) !== entry) return;
    const words = ["-n", "19", "b2sum", "--length=256", "--zero", "--", path];
    const { stdout } = await promisify(execFile)("nice", words, { cwd: "/", signal: this.#end.signal });
    if ((await versionOf(path, host))?.version !== entry.version) return;
    entry.digest = stdout.slice(0, 64);
    await mkdir(this.#directory, { recursive: true, mode: 0o700 });
    await rm(this.#linkOf(path), { force: true });
    await symlink(`${entry.version}=${entry.digest}`, this.#linkOf(path));
  }

  #linkOf(path: string): string {
    return join(this.#directory, hash("sha256", path));
  }
}

/** Omits the change time, because libvirt changes an image's owner at each start. `v1` is the format's version. */
async function versionOf(path: string, host: DiskHost) {
  const status = (await statPaths([path], host)).get(path);
  if (status?.is !== "present") return undefined;
  const { inode, birthNs, bytes, modifiedNs } = status;
  return { version: ["v1", inode, birthNs, bytes, modifiedNs].join(), bytes };
}
