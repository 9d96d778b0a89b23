import type { GuestId, HostId } from "@berth/claims";
import type { MoveItem } from "./calls.ts";

/** Maximum number of listed migrations, chosen so that the list fits into one response. */
const keptMax = 1_000;

/** Each guest's latest outgoing migration, as shown to operators. No safety decision depends on it. */
export class MigrationList {
  readonly #self: HostId;
  readonly #items = new Map<GuestId, MoveItem>();

  constructor(self: HostId) {
    this.#self = self;
  }

  get items(): MoveItem[] {
    return [...this.#items.values()].slice(-keptMax);
  }

  get(guest: GuestId): MoveItem | undefined {
    return this.#items.get(guest);
  }

  inProgress(guest: GuestId): MoveItem | undefined {
    const item = this.#items.get(guest);
    return ["preparing", "disks", "memory", "post-copy"].includes(item?.phase ?? "") ? item : undefined;
  }

  begin(guest: GuestId, to: HostId | undefined, phase: MoveItem["phase"]): void {
    this.#items.delete(guest);
    for (const [name, item] of this.#items) {
      if (this.#items.size < keptMax) break;
      if (["arrived", "boot", "failed"].includes(item.phase)) this.#items.delete(name);
    }
    this.#items.set(guest, {
      guest,
      from: this.#self,
      to: to ?? null,
      phase,
      reason: null,
      memory_bytes: 0,
      memory_left_bytes: 0,
      disk_bytes: 0,
      disk_left_bytes: 0,
      bytes_per_second: 0,
      left_seconds: null,
      throttle_percent: 0,
      stale_disks: [],
    });
  }

  change(guest: GuestId, change: Partial<MoveItem>): void {
    const item = this.#items.get(guest);
    if (item === undefined) return;
    const { memory_left_bytes, disk_left_bytes, bytes_per_second } = Object.assign(item, change);
    const flows = bytes_per_second > 0 && this.inProgress(guest) !== undefined;
    item.left_seconds = flows ? Math.ceil((memory_left_bytes + disk_left_bytes) / bytes_per_second) : null;
  }
}
