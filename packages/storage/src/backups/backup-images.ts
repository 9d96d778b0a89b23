/** Writes and checks the files of a backup. Its images are ordinary qcow2 files, which qemu-img can restore alone. */
import type { Backup, Folder, Manifest } from "@berth/records/backups/catalog";
import { changeImage, copy, type ImageFile, newImageCache } from "../image-files.ts";
import { runTool, ToolError } from "../run-tool.ts";
import type { Progress } from "../volumes/transfer.ts";
import { copyTimeoutMs } from "../write-watch.ts";
import type { BackupDirectory } from "./backup-directory.ts";

const imageName = (target: string) => `${target}.qcow2`;
/** Relative, so that the directory can be copied elsewhere. */
const backingName = (parent: string, target: string) => `../${parent}/${imageName(target)}`;

export class BackupImages {
  readonly #directory: BackupDirectory;
  readonly #folder: Folder;

  constructor(directory: BackupDirectory, folder: Folder) {
    this.#directory = directory;
    this.#folder = folder;
  }

  imageOf(target: string): ImageFile {
    return { path: this.#directory.pathOf(this.#folder, imageName(target)), format: "qcow2" };
  }

  /**
   * With a parent, it stores only the clusters that differ from that backup. It compares the data itself, because
   * QEMU's bitmaps are lost in a failover, and raw disks have none.
   * @returns the name of the file
   */
  async write(target: string, from: ImageFile, parent: string | undefined, progress: Progress): Promise<string> {
    const [{ path }, { onProgress, signal }] = [this.imageOf(target), progress];
    if (parent === undefined) await copy(from, path, onProgress, signal, ["-c", "-o", "compression_type=zstd"]);
    else {
      const overlay = ["create", "-f", "qcow2", "-b", from.path, "-F", from.format, path];
      await changeImage(path, overlay, { signal, creates: true });
      const base = ["-b", backingName(parent, target), "-F", "qcow2"];
      await changeImage(path, ["rebase", "-p", ...newImageCache(path), "-f", "qcow2", ...base, path], progress);
    }
    return imageName(target);
  }

  /** @param fromDisk bypasses the page cache, which may hide damage */
  async digest(file: string, signal: AbortSignal, fromDisk = false): Promise<Manifest["files"][string]> {
    const forget = fromDisk ? 'dd if="$1" iflag=nocache count=0 status=none || true;' : "";
    const script = `stat -c %s -- "$1"; ${forget} exec nice -n 20 sha256sum <"$1"`;
    const path = this.#directory.pathOf(this.#folder, file);
    const output = await runTool(["sh", "-ec", script, "sh", path], { signal, timeoutMs: copyTimeoutMs });
    const [bytes, sha256 = ""] = output.split(/\s+/);
    return { bytes: Number(bytes), sha256 };
  }

  /** Returns the damage of the backup's own files. Rejects if they cannot be read, which proves nothing. */
  async findDamage({ files, disks, parent }: Backup, { signal, onProgress }: Progress): Promise<string | undefined> {
    const unlisted = disks.find(({ target }) => files[imageName(target)] === undefined);
    if (unlisted !== undefined) return `${imageName(unlisted.target)} has no digest`;
    for (const [index, [file, expected]] of Object.entries(files).entries()) {
      const found = await this.digest(file, signal, true).catch(async (error: unknown) => {
        if (!(error instanceof ToolError && error.output.includes("No such file"))) throw error;
        // This rejects if the directory was unmounted, or the backup has expired.
        await this.#directory.read(`${this.#folder.uuid}/${this.#folder.name}/manifest.json`);
      });
      if (found === undefined) return `${file} is missing`;
      if (found.sha256 !== expected.sha256) return `${file} does not match its digest`;
      onProgress((index + 1) / Object.keys(files).length);
    }
    for (const { target, bytes } of disks) {
      const command = ["qemu-img", "info", "--output=json", "-f", "qcow2", this.imageOf(target).path] as const;
      const info = JSON.parse(await runTool(command, { signal, timeoutMs: 120_000 }));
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

  async sizeOf(target: string, signal: AbortSignal): Promise<number> {
    const command = ["qemu-img", "info", "--output=json", "-f", "qcow2", this.imageOf(target).path] as const;
    return JSON.parse(await runTool(command, { signal, timeoutMs: 120_000 }))["virtual-size"];
  }
}
