import { readdirSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import type { GuestId, StoragePath, UnlistedGuest } from "@berth/claims";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import { dependedPaths, openFiles } from "@berth/storage";
import { attempt } from "@berth/storage/kernel-files";
import { guestProcess, type ProcessPaths, processAt } from "./guest-process.ts";

/** A guest's disks rarely change while its host has no lease, and reading them is the costly part of a search. */
const pathsCacheMs = 10_000;

/** Finds the guests that have a process by libvirt's pid files, because libvirt may hang with the storage. */
export class UnlistedGuests {
  readonly #pidDirectory: string;
  #known = new Map<number, { readonly paths: readonly StoragePath[]; readonly untilMs: number }>();

  constructor({ pidDirectory = "/run/libvirt/qemu" }: ProcessPaths) {
    this.#pidDirectory = pidDirectory;
  }

  /** Yields after each guest, so that the dead-man's polls continue. Never rejects. */
  async find(listed: ReadonlySet<GuestId>): Promise<readonly UnlistedGuest[]> {
    const before = this.#known;
    this.#known = new Map();
    const found: UnlistedGuest[] = [];
    for (const guest of namesIn(this.#pidDirectory).filter((name) => !listed.has(name))) {
      await setImmediate();
      const pid = guestProcess({ guest, uuid: "" }, { pidDirectory: this.#pidDirectory })?.pid;
      if (pid === undefined) continue;
      const [cached, nowMs] = [before.get(pid), performance.now()];
      const entry =
        cached !== undefined && nowMs < cached.untilMs
          ? cached
          : { paths: dependedPaths(pid, openFiles(pid)), untilMs: nowMs + pathsCacheMs };
      this.#known.set(pid, entry);
      found.push({ guest, paths: entry.paths });
    }
    return [...found, ...this.#containers().flatMap((guest) => (listed.has(guest) ? [] : { guest, paths: [] }))];
  }

  /** A container's storage is unknown, so it always counts as working. */
  #containers(): readonly GuestId[] {
    const directory = join(this.#pidDirectory, "../lxc");
    const hasProcess = (name: string) => processAt(Number(readOrUndefined(join(directory, `${name}.pid`))));
    return namesIn(directory).filter((name) => name !== "driver" && hasProcess(name) !== undefined);
  }
}

function namesIn(directory: string): readonly string[] {
  const files = attempt(() => readdirSync(directory)) ?? [];
  return files.flatMap((file) => (file.endsWith(".pid") ? file.slice(0, -".pid".length) : []));
}
