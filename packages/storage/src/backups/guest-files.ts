/** Lists and copies the files in a backup. Their names and contents are the guest's, so nothing here trusts them. */
import { chmod, mkdir, utimes, writeFile } from "node:fs/promises";
import { posix } from "node:path";
import { AgentError } from "@berth/runtime/agent-error";
import { readBytesAsync } from "@berth/runtime/state/read-file";
import { runTool } from "../run-tool.ts";
import { copyTimeoutMs } from "../write-watch.ts";
import { commandLine, type Guestfish, type Word } from "./guestfish.ts";

export interface GuestFile {
  readonly name: string;
  readonly type: "file" | "directory" | "link" | "special";
  readonly bytes: number;
  readonly mode: number;
  readonly uid: number;
  readonly modifiedMs: number;
}

const types: Readonly<Record<number, GuestFile["type"]>> = { 8: "file", 4: "directory", 10: "link" };
const refusal = (message: string, remedy: string) => new AgentError("REFUSED", message, { remedy });

/** Reads lines such as `/home: /dev/sda2`. */
const pairs = (lines: readonly string[]) =>
  lines.map((line) => [line.slice(0, line.lastIndexOf(": ")), line.slice(line.lastIndexOf(": ") + 2)] as const);

const namedByOrder = /^\/dev\/(?:(?:[hsv]|xv)d[a-z]|disk\/by-(?:id|path)\/)/;

/** Returns the entries that put files somewhere at each boot. */
function fstabEntries(lines: readonly string[]) {
  return lines.flatMap((line) => {
    const [source = "#", point = "", type = "", options = ""] = line.trim().split(/\s+/);
    const hasNoFiles = /^(?:swap|proc|sysfs|devpts)$/.test(type) || options.split(",").includes("noauto");
    if (source.startsWith("#") || !point.startsWith("/") || hasNoFiles) return [];
    return { source, point: posix.resolve(point.replaceAll("\\040", " ")) };
  });
}

export class GuestFiles {
  readonly #fish: Guestfish;
  readonly #directory: string;
  /** The mount points of the guest's system whose file systems the backup lacks, or that cannot be read. */
  #unmounted: readonly string[] = [];

  /** @param directory the working directory of `fish`, which only the caller can enter */
  constructor(fish: Guestfish, directory: string) {
    this.#fish = fish;
    this.#directory = directory;
  }

  /**
   * Mounts one file system, or all of the guest's system where it has them.
   * @param isInOrder the guest's kernel has found the backup's disks in their order, so a name like /dev/vdb means one
   */
  async mount(device: string | undefined, isInOrder: boolean): Promise<void> {
    const all = pairs(await this.#fish.run("list-filesystems")).filter(([, type]) => !/^(swap|unknown)$/.test(type));
    const roots = device === undefined ? await this.#fish.run("inspect-os") : [];
    const listed = all.map(([name, type]) => `${name} (${type})`).join(", ");
    const remedy =
      all.length === 0 ? "Restore a copy of the guest with --as." : `Choose one with --filesystem: ${listed}.`;
    if (device !== undefined && !all.some(([name]) => name === device))
      throw refusal(`the backup has no file system ${device}`, remedy);
    if (device === undefined && roots.length !== 1 && all.length !== 1)
      throw refusal(
        `the backup has ${all.length === 0 ? "no readable file system" : "no single operating system"}`,
        remedy,
      );
    const wanted =
      roots.length === 1
        ? pairs(await this.#fish.run(commandLine("inspect-get-mountpoints", roots[0] as string)))
        : [["/", device ?? all[0]?.[0] ?? ""] as const];
    await this.#fish.run(commandLine("mount-ro", wanted.find(([point]) => point === "/")?.[1] ?? "", "/"));
    // The inspection drops bind mounts, shares, and devices that the backup lacks.
    const stated = roots.length === 1 ? fstabEntries(await this.#fish.run("-cat /etc/fstab")) : [];
    const guessed = stated.flatMap(({ source, point }) => (!isInOrder && namedByOrder.test(source) ? point : []));
    const mounts = wanted
      .filter(([point]) => point !== "/" && !guessed.includes(posix.resolve(point)))
      .sort(([a], [b]) => a.length - b.length)
      .map(([point, name]) => commandLine("-mount-ro", name, point));
    const mounted = pairs(await this.#fish.run(...mounts, "mountpoints")).map(([, point]) => point);
    const points = [...wanted.map(([point]) => posix.resolve(point)), ...stated.map(({ point }) => point)];
    this.#unmounted = [...new Set(points)].filter((point) => !mounted.includes(point));
  }

  async list(path: string): Promise<readonly GuestFile[]> {
    const file = await this.#find(path);
    if (file.type !== "directory") return [file];
    await this.#fish.run(commandLine("ls0", file.path, "names"));
    const listed = await readBytesAsync(`${this.#directory}/names`, "state");
    const names = listed.toString("latin1").split("\0").slice(0, -1).sort();
    const bytes = names.map((name) => Buffer.from(name, "latin1"));
    return this.#describe(bytes.map((name) => [name.toString(), Buffer.concat([Buffer.from(`${file.path}/`), name])]));
  }

  /** Returns the local path of the copy, and a sentence for each part that it lacks. */
  async copy(path: string): Promise<{ readonly copy: string; readonly lacks: readonly string[] }> {
    const [file, copy] = [await this.#find(path), `${this.#directory}/copy`];
    if (file.type === "special")
      throw refusal(`${path} is a device, a pipe or a socket`, "Name a file or a directory.");
    if (file.type === "file") {
      await this.#fish.run(commandLine("download", file.path, "copy"));
      await chmod(copy, 0o600 | (file.mode & 0o100));
      await utimes(copy, new Date(), new Date(file.modifiedMs));
      return { copy, lacks: [] };
    }
    await mkdir(`${copy}.tree`);
    // In an empty directory, GNU tar writes nowhere else: it refuses `..`, and creates links that lead out of it last.
    const extract =
      "tar -x --no-same-owner --no-same-permissions --warning=no-timestamp --anchored --no-wildcards -X hidden -C copy.tree";
    // The guest does not see the files that lie beneath a mount point.
    const hidden = this.#unmounted.filter((point) => isBelow(point, file.path));
    const patterns = hidden.map((point) => `./${posix.relative(file.path, point)}\n`);
    await writeFile(`${this.#directory}/hidden`, patterns.join(""));
    await this.#fish.run(`${commandLine("tar-out", file.path, "-")} | ${extract}`);
    const find = ["find", `${copy}.tree`, "-type", "b,c,p,s", "-printf", ".", "-delete"] as const;
    const special = (await runTool(find, { timeoutMs: copyTimeoutMs })).length;
    await chmod(`${copy}.tree`, 0o700);
    const lacks = [
      ...(special > 0 ? [`${special} of its entries are devices or pipes, and are left out.`] : []),
      ...hidden.map((point) => `The file system of ${point} cannot be read, and is left out.`),
    ];
    return { copy: `${copy}.tree`, lacks };
  }

  /** Follows links as the guest would. */
  async #find(typed: string): Promise<GuestFile & { readonly path: string }> {
    const [path] = await this.#fish.run(commandLine("-realpath", typed));
    const point = this.#unmounted.find((each) => isBelow(path ?? typed, each));
    if (point !== undefined)
      throw refusal(
        `the file system of ${point} is not in the backup, or cannot be identified or read`,
        "Try --filesystem, or for a bind mount the path of its source.",
      );
    if (path === undefined) throw refusal(`the backup has no ${typed}`, "See `berth backup ls`, or use --at.");
    return { ...((await this.#describe([[posix.basename(typed), path]]))[0] as GuestFile), path };
  }

  async #describe(files: readonly (readonly [name: string, path: Word])[]): Promise<GuestFile[]> {
    const text = (await this.#fish.run(...files.map(([, path]) => commandLine("lstatns", path)))).join("\n");
    const values = (field: string) =>
      [...text.matchAll(new RegExp(`^st_${field}: (.*)`, "gm"))].map(([, each]) => Number(each));
    const [modes, sizes, uids, times] = [values("mode"), values("size"), values("uid"), values("mtime_sec")];
    return files.map(([name], index) => ({
      name,
      type: types[(modes[index] ?? 0) >> 12] ?? "special",
      bytes: sizes[index] ?? 0,
      mode: (modes[index] ?? 0) & 0o7777,
      uid: uids[index] ?? 0,
      modifiedMs: 1_000 * (times[index] ?? 0),
    }));
  }
}

const isBelow = (path: string, directory: string) => `${path}/`.startsWith(posix.join(directory, "/"));
