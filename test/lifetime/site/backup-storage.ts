/**
 * The directory of the backups. A host loses it by an empty directory of its own that is mounted on top, which looks
 * like the mount point of a storage that is not mounted.
 */
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { manifestOf } from "../oracle/backups.ts";
import type { Backup } from "../oracle/model.ts";
import type { Host } from "./equipment.ts";

const dayMs = 86_400_000;

export class BackupStorage {
  readonly directory: string;
  readonly keyFile: string;
  readonly #mountPoints: string;

  constructor(folder: string) {
    this.directory = `${folder}/backups`;
    this.keyFile = `${folder}/recovery.key`;
    this.#mountPoints = `${folder}/backup-mount-points`;
    for (const path of [this.directory, this.#mountPoints]) mkdirSync(path);
  }

  async unmount(host: Host): Promise<void> {
    const empty = `${this.#mountPoints}/${host.name}`;
    await host.run(`mkdir -p ${empty}; mount --bind ${empty} ${this.directory}`);
  }

  async mount(host: Host): Promise<void> {
    await host.run(`umount --lazy ${this.directory}`);
  }

  /** Returns what the hosts have written below their mount points, each as `HOST/PATH`. */
  strayFiles(): string[] {
    return readdirSync(this.#mountPoints, { recursive: true, encoding: "utf8" }).filter((path) => path.includes("/"));
  }

  /** Moves the time of a backup into the past, unless the retention has just deleted it. */
  age(backup: Backup, days: number): void {
    backup.createdMs -= days * dayMs;
    const [file, draft] = [manifestOf(backup), `${this.directory}.draft`];
    try {
      const manifest = { ...JSON.parse(readFileSync(file, "utf8")), createdMs: backup.createdMs };
      writeFileSync(draft, `${JSON.stringify(manifest, undefined, 2)}\n`, { mode: 0o600 });
      renameSync(draft, file);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  }
}
