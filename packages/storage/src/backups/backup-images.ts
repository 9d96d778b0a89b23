/** Writes and checks the files of a backup. Its images are ordinary qcow2 files, which qemu-img can restore alone. */
import { fileURLToPath } from "node:url";
import { imageName, type Lineage, listName } from "@berth/records/backups/backup-method";
import type { Backup, Folder, Manifest } from "@berth/records/backups/catalog";
import { AgentError } from "@berth/runtime/agent-error";
import type { ImageFile } from "../image-files.ts";
import { runTool, ToolError } from "../run-tool.ts";
import type { Progress } from "../volumes/transfer.ts";
import { copyTimeoutMs } from "../write-watch.ts";
import type { BackupDirectory } from "./backup-directory.ts";
import type { WriterRequest } from "./writer/backup-writer.ts";
import type { FileVerdict } from "./writer/check-files.ts";
import type { CopyRequest, CopyResult } from "./writer/copy-disk.ts";

/** Relative, so that the directory can be copied elsewhere. */
const backingName = (parent: string, target: string) => `../${parent}/${imageName(target)}`;
const writer = import.meta.url.endsWith(".ts") ? "./writer/backup-writer.ts" : "./backup-writer.mjs";

/** An earlier backup lacks a file that the new one needs. */
export class DamagedBase extends AgentError {
  constructor(message: string) {
    super("OPERATION_FAILED", message);
  }
}

export type DiskCopy = Pick<CopyRequest, "source" | "diskBytes" | "bitmap"> & Pick<Lineage, "base" | "since">;

export class BackupImages {
  readonly #directory: BackupDirectory;
  readonly #folder: Folder;

  constructor(directory: BackupDirectory, folder: Folder) {
    this.#directory = directory;
    this.#folder = folder;
  }

  imageOf(target: string): ImageFile {
    return { path: this.#path(imageName(target)), format: "qcow2" };
  }

  /** @throws DamagedBase */
  async write(target: string, { base, since, ...copy }: DiskCopy, progress: Progress) {
    const [image, list] = [imageName(target), listName(target)];
    const listOf = (backup: Backup) => ({
      path: this.#directory.pathOf(backup, list),
      sha256: backup.files[list]?.sha256 ?? "",
    });
    const request = {
      kind: "copy",
      ...copy,
      base: base.map(listOf),
      since: since.map(listOf),
      bases: base.map((backup) => ({ path: this.#directory.pathOf(backup, image), bytes: backup.files[image]?.bytes })),
      image: this.#path(image),
      list: this.#path(list),
      backing: base[0] && backingName(base[0].name, target),
    } as const;
    const { readBytes, missed, method, ...written } = await runWriter<CopyResult>(request, progress);
    const files: Manifest["files"] = { [image]: written.image, [list]: written.list };
    return { files, readBytes, missed, method };
  }

  /**
   * Reads the files back, and adds the digest of each whole image, which release 0.5.0 needs.
   * @until 0.7.0
   */
  async withWholeDigests(files: Manifest["files"], progress: Progress): Promise<Manifest["files"]> {
    const verdicts = await this.#check(files, { wantsWhole: true }, progress);
    return Object.fromEntries(
      Object.entries(files).map(([file, digests], index) => {
        const verdict = verdicts[index];
        if (verdict?.is === "intact") return [file, { ...digests, sha256: verdict.sha256 }];
        throw new AgentError("OPERATION_FAILED", `${this.#path(file)} does not have what was written to it`);
      }),
    );
  }

  /**
   * Returns the damage of the backup's own files. Rejects if they cannot be read, which proves nothing.
   * @param onlyTables skips the data that a checksum covers when it is read
   */
  async findDamage(backup: Backup, progress: Progress, onlyTables = false): Promise<string | undefined> {
    const { files, disks, parent } = backup;
    const unlisted = disks.find(({ target }) => files[imageName(target)] === undefined);
    if (unlisted !== undefined) return `${imageName(unlisted.target)} has no digest`;
    const checked = Object.entries(files).filter(([file]) => !onlyTables || !file.endsWith(listName("")));
    const verdicts = await this.#check(Object.fromEntries(checked), { onlyTables }, progress);
    for (const [index, [file]] of checked.entries()) {
      if (verdicts[index]?.is === "damaged") return `${file} does not match its digest`;
      if (verdicts[index]?.is !== "missing") continue;
      // This rejects if the directory was unmounted, or the backup has expired.
      await this.#directory.read(`${this.#folder.uuid}/${this.#folder.name}/manifest.json`);
      return `${file} is missing`;
    }
    for (const { target, bytes } of disks) {
      const command = ["qemu-img", "info", "--output=json", "-f", "qcow2", this.imageOf(target).path] as const;
      const info = JSON.parse(await runTool(command, { signal: progress.signal, timeoutMs: 120_000 }));
      // An image that names any other file would hand that file's contents to a guest.
      const isInChain =
        info["backing-filename"] === (parent && backingName(parent, target)) &&
        info["backing-filename-format"] === (parent && "qcow2") &&
        info["format-specific"].data["data-file"] === undefined;
      if (!isInChain) return `${imageName(target)} names another base than its manifest`;
      if (info["virtual-size"] !== bytes) return `${imageName(target)} has another size than its manifest states`;
    }
    return undefined;
  }

  async #check(files: Manifest["files"], options: { onlyTables?: boolean; wantsWhole?: boolean }, progress: Progress) {
    const listed = Object.entries(files).map(([file, digests]) => ({ ...digests, path: this.#path(file) }));
    // The page cache may hide damage.
    const forget = 'for each; do dd if="$each" iflag=nocache count=0 status=none 2>/dev/null || true; done';
    const paths = listed.map(({ path }) => path);
    await runTool(["sh", "-c", forget, "sh", ...paths], { signal: progress.signal, timeoutMs: 120_000 });
    return runWriter<readonly FileVerdict[]>({ kind: "check", files: listed, ...options }, progress);
  }

  #path(file: string): string {
    return this.#directory.pathOf(this.#folder, file);
  }
}

/** The writer has the lowest priority. The agent's unit names the command that also gives it a cgroup of low weight. */
async function runWriter<Result>(request: WriterRequest, { signal, onProgress }: Progress): Promise<Result> {
  let rest = "";
  let last = "";
  const onOutput = (text: string) => {
    const lines = (rest + text).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines)
      if (line.startsWith("{")) last = line;
      else onProgress(Number(line));
  };
  const node = [process.execPath, fileURLToPath(new URL(writer, import.meta.url))];
  const options = { input: JSON.stringify(request), env: { NODE_OPTIONS: "" }, timeoutMs: copyTimeoutMs };
  const background = process.env.BERTH_BACKGROUND?.split(" ") ?? [];
  await runTool(["nice", "-n", "39", "ionice", "-t", "-c2", "-n7", ...background, ...node], {
    ...options,
    signal,
    onOutput,
  }).catch((error: unknown) => {
    if (!(error instanceof ToolError)) throw error;
    // systemd ends its scope when the host shuts down.
    if (error.summary.endsWith("SIGTERM"))
      throw new AgentError("OPERATION_FAILED", `the backup's ${request.kind} was interrupted`);
    const output = error.exit === 1 ? error.output : "";
    throw new ToolError(`the backup's ${request.kind} has failed`, error.exit, output || error.summary);
  });
  const { result, damagedBase } = JSON.parse(last) as { result: Result; damagedBase?: string };
  if (damagedBase !== undefined) throw new DamagedBase(damagedBase);
  return result;
}
