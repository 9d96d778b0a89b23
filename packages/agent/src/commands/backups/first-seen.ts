import { join } from "node:path";
import type { GuestId } from "@berth/claims";
import { writeFileAtomicallyAsync } from "@berth/runtime/state/atomic-file";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import * as z from "zod";

const schema = z.object({ version: z.literal(1), guests: z.array(z.tuple([z.string(), z.number()])) });

/** When each guest was first promised, so that its first backup waits for the next daily time even across a restart. */
export class FirstSeen {
  readonly #path: string;
  /** Undefined before the first policy, whose guests may be of any age. */
  #times: ReadonlyMap<GuestId, number> | undefined;

  constructor(stateDir: string) {
    this.#path = join(stateDir, "backup-guests.json");
    try {
      this.#times = new Map(schema.parse(JSON.parse(readOrUndefined(this.#path) ?? "")).guests);
    } catch {
      // Without the file, a first backup only begins sooner.
    }
  }

  msOf(guest: GuestId): number {
    return this.#times?.get(guest) ?? 0;
  }

  note(guests: readonly GuestId[]): void {
    const before = this.#times;
    if (before?.size === guests.length && guests.every((guest) => before.has(guest))) return;
    this.#times = new Map(guests.map((guest) => [guest, before ? (before.get(guest) ?? Date.now()) : 0]));
    writeFileAtomicallyAsync(this.#path, JSON.stringify({ version: 1, guests: [...this.#times] })).catch(() => {});
  }
}
