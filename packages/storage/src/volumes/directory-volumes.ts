import { diskDevice } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import type { PoolOf } from "@berth/runtime/config/pool";
import { classifyDisk, diskHost } from "../classify.ts";
import * as imageFiles from "../image-files.ts";
import { mountPointOf } from "../inspect.ts";
import { runProbe } from "../probe-process.ts";
import { runTool, ToolError } from "../run-tool.ts";
import { asUser, type StorageUser, setStorageUser } from "../storage-user.ts";
import { endToolsOn } from "../tool-processes.ts";
import { markPath, marksIn, markText, type VolumeMark, withMark } from "./owner-mark.ts";
import { bytesPerSecondOf } from "./transfer.ts";
import type { Capabilities, Space, Volumes } from "./volumes.ts";

/** A share can be slow to respond while a copy saturates it. */
const busy = { timeoutMs: 60_000 };

/** Runs as a probe, so that a share which hangs blocks only one process. */
export async function directorySpace(directory: string): Promise<Space> {
  const output = await runProbe(mountPointOf(directory, diskHost()), [
    "stat",
    "--file-system",
    "--format=%b %a %S",
    "--",
    directory,
  ]);
  const [total = 0, free = 0, size] = String(output?.stdout).split(" ").map(Number);
  if (size === undefined)
    throw new AgentError("OPERATION_FAILED", output?.stderr.trim() ?? `${directory} does not respond`);
  return { totalBytes: total * size, freeBytes: free * size };
}

/** qcow2 images in a directory that all hosts share. */
export class DirectoryVolumes implements Volumes {
  readonly capabilities: Capabilities;
  readonly #directory: string;

  constructor(pool: PoolOf<"dir">) {
    this.#directory = pool.path;
    const bytesPerSecond = bytesPerSecondOf(pool);
    this.capabilities = { directory: pool.path, isGrownByQemu: true, isListedEverywhere: false, bytesPerSecond };
  }

  takenBytes({ usedBytes }: { readonly usedBytes: number }): number {
    return usedBytes;
  }

  /** Finds the user who may write to the directory, for all later work on its images. */
  async chooseUser(qemu: StorageUser | undefined): Promise<void> {
    await this.space();
    if (!(await imageFiles.isReadOnly(this.#directory))) return;
    const owner = qemu === undefined ? "QEMU's user" : `${qemu.uid}:${qemu.gid}`;
    const denied = new AgentError(
      "REFUSED",
      `neither root nor QEMU may write to ${this.#directory}; on its server, give it to ${owner}`,
    );
    if (qemu === undefined) throw denied;
    await runTool(asUser(qemu, ["sh", "-c", '[ -w "$0" ]', this.#directory])).catch(() => Promise.reject(denied));
    setStorageUser(this.#directory, qemu);
  }

  async space(): Promise<Space> {
    const space = await directorySpace(this.#directory);
    if (classifyDisk({ type: "file", place: this.#path("any"), servers: [] }, diskHost()).backend.shared) return space;
    throw new AgentError("OPERATION_FAILED", `no shared storage is mounted at ${this.#directory}`);
  }

  async list(): Promise<readonly string[]> {
    await this.space();
    const names = await runTool([
      "find",
      `${this.#directory}/`,
      "-maxdepth",
      "1",
      "-name",
      "*.qcow2",
      "-printf",
      "%f\\0",
    ]);
    return names.split(".qcow2\0").slice(0, -1);
  }

  disk(name: string) {
    return diskDevice("", this.#path(name), "qcow2");
  }

  async create(name: string, bytes: number, mark: VolumeMark): Promise<void> {
    if ((await this.list()).includes(name)) throw new AgentError("REFUSED", `${this.#path(name)} already exists`);
    await this.#writeMark(name, mark, 'rm -f -- "$1"');
    await imageFiles.createVolume(this.#path(name), bytes);
  }

  async marks(name: string): Promise<readonly VolumeMark[]> {
    // Only this error shows that there is no mark.
    const text = await runTool(["cat", markPath(this.#directory, name)], busy).catch((error: unknown) => {
      if (error instanceof ToolError && error.output.includes("No such file")) return "";
      throw error;
    });
    return marksIn(text);
  }

  adopt(name: string, mark: VolumeMark): Promise<void> {
    return this.#writeMark(name, mark, '[ ! -e "$1" ] || exit 0');
  }

  async isIntact(name: string): Promise<boolean> {
    return (await this.list()).includes(name);
  }

  /** Asks for QEMU's write lock, which also the users of a backing image deny. It writes nothing. */
  isOpen(name: string): Promise<boolean> {
    return runTool(["qemu-io", "-f", "raw", "-c", "quit", this.#path(name)], { ...busy, package: "qemu-utils" }).then(
      () => false,
      (error: unknown) => {
        if (error instanceof ToolError && typeof error.exit === "number")
          return /Failed to get .* lock/.test(error.output);
        throw error;
      },
    );
  }

  seal(name: string): Promise<void> {
    return imageFiles.syncWithNames([this.#path(name)]);
  }

  async open(name: string) {
    return { path: this.#path(name), format: "qcow2", [Symbol.asyncDispose]: async () => {} };
  }

  async size(name: string): Promise<number> {
    return (await imageFiles.sizes(await this.open(name))).bytes;
  }

  async grow(name: string, bytes: number): Promise<void> {
    if ((await this.size(name)) < bytes) await imageFiles.grow(await this.open(name), bytes);
  }

  async remove(name: string): Promise<void> {
    await this.space();
    await endToolsOn(this.#path(name));
    await imageFiles.removeDurably(withMark(this.#path(name)));
  }

  /** @param first a command that deals with an existing mark */
  async #writeMark(name: string, mark: VolumeMark, first: string): Promise<void> {
    // Another fleet may read the mark as another user.
    const script = `${first} && umask 022 && set -C && cat >"$1" && sync "$1"`;
    await runTool(["sh", "-c", script, "sh", markPath(this.#directory, name)], {
      input: markText(mark),
      timeoutMs: 600_000,
    });
  }

  #path(name: string): string {
    return `${this.#directory}/${name}.qcow2`;
  }
}
