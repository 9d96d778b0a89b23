import { join } from "node:path";
import type { GuestId } from "@berth/claims";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";

export function ownStartsPath(runDir: string): string {
  return join(runDir, "own-starts");
}

export class OwnStarts {
  readonly #path: string;
  readonly #guests = new Map<GuestId, number>();

  /** Immediately replaces the file of an earlier agent run. File system errors propagate. */
  constructor(options: { readonly runDir: string }) {
    this.#path = ownStartsPath(options.runDir);
    this.#write();
  }

  has(guest: GuestId): boolean {
    return this.#guests.has(guest);
  }

  /** Runs `work` with the guest on the list. Errors from the file system and from `work` propagate. */
  async during<Result>(guest: GuestId, work: () => Promise<Result>): Promise<Result> {
    this.#count(guest, 1);
    // libvirt may run a slow hook of the site before Berth's, which trusts only a fresh list.
    const refresh = setInterval(() => this.#tryWrite(), 1_000).unref();
    try {
      this.#write();
      return await work();
    } finally {
      clearInterval(refresh);
      this.#count(guest, -1);
      this.#tryWrite();
    }
  }

  #count(guest: GuestId, by: 1 | -1): void {
    const count = (this.#guests.get(guest) ?? 0) + by;
    if (count > 0) this.#guests.set(guest, count);
    else this.#guests.delete(guest);
  }

  /** A write error must not fail a successful start. The hook trusts a stale entry for only three seconds. */
  #tryWrite(): void {
    try {
      this.#write();
    } catch {
      // The next start rewrites the file, or fails for the same reason and reports it.
    }
  }

  #write(): void {
    // A name with a newline would be read as two. libvirt forbids such names, and the hook would query the agent.
    const names = [...this.#guests.keys()].filter((name) => !name.includes("\n"));
    writeFileAtomically(this.#path, `${[process.pid, ...names].join("\n")}\n`, {
      sync: "none",
      createDirectory: false,
    });
  }
}
