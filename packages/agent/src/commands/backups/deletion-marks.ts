/**
 * Marks the last backup of each guest that policy deletes. A guest that has never run has no record, and a deletion that
 * keeps the disks leaves its record to the next guest of that name, so nothing else tells their backups apart.
 */
import type { Service } from "../../core/service.ts";
import type { BackupStore } from "./backup-store.ts";
import { type IdentityDependencies, knownGuest } from "./guest-identity.ts";

interface Dependencies extends IdentityDependencies {
  readonly backups: Pick<BackupStore, "plan" | "directory">;
}

export class DeletionMarks implements Service {
  readonly tickMs = 10_000;
  readonly #deps: Dependencies;
  /** The UUIDs that the policy deletes, and those whose mark this host has yet to write. */
  #deleted: ReadonlySet<string> = new Set();
  readonly #unmarked = new Set<string>();
  #isWriting = false;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** A deletion's promise may be removed again before the next tick. */
  onPolicyChanged(): void {
    const { guarded, promises } = this.#deps.policy.inForce;
    const deleted = [...guarded, ...promises].flatMap((each) =>
      each.kind === "guest" && each.state === "delete" ? (knownGuest(this.#deps, each)?.uuid ?? []) : [],
    );
    for (const uuid of deleted) if (!this.#deleted.has(uuid)) this.#unmarked.add(uuid);
    this.#deleted = new Set(deleted);
    this.tick();
  }

  tick(): void {
    if (this.#deps.backups.plan === undefined) this.#unmarked.clear();
    if (!this.#isWriting && this.#unmarked.size > 0) void this.#write();
  }

  /** The next tick tries again if the storage fails. Status reports that storage. */
  async #write(): Promise<void> {
    this.#isWriting = true;
    try {
      for (const uuid of this.#unmarked) {
        await this.#deps.backups.directory().markDeletion(uuid);
        this.#unmarked.delete(uuid);
      }
    } catch {}
    this.#isWriting = false;
  }
}
