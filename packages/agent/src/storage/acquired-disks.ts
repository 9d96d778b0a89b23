import { join } from "node:path";
import type { GuestId } from "@berth/claims";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { readUtf8 } from "@berth/runtime/state/read-file";
import type { DiskLocation } from "@berth/storage";
import { z } from "zod";

export interface AcquiredDisk {
  /** The disk's source as the definition names it. Entries are stored, so the field name is fixed. */
  readonly place: string;
  readonly backend: string;
  /** The disk's last known location. A released device may have no node from which to determine it. */
  readonly location: DiskLocation;
}

const location = z.custom<DiskLocation>((value) => typeof value === "object" && value !== null);
const schema = z.array(z.tuple([z.string(), z.array(z.object({ place: z.string(), backend: z.string(), location }))]));

/** The disks to release, in the order of acquisition. Stored in tmpfs, because a reboot releases everything. */
export class AcquiredDisks {
  readonly #path: string;
  readonly #byGuest: Map<GuestId, readonly AcquiredDisk[]>;

  constructor(runDir: string) {
    this.#path = join(runDir, "acquired-disks");
    this.#byGuest = new Map(this.#read());
  }

  get guests(): readonly GuestId[] {
    return [...this.#byGuest.keys()];
  }

  of(guest: GuestId): readonly AcquiredDisk[] {
    return this.#byGuest.get(guest) ?? [];
  }

  add(guest: GuestId, disk: AcquiredDisk): void {
    const disks = this.of(guest);
    const index = disks.findIndex(({ place, backend }) => place === disk.place && backend === disk.backend);
    if (JSON.stringify(disks[index]) !== JSON.stringify(disk))
      this.#set(guest, index < 0 ? [...disks, disk] : disks.with(index, disk));
  }

  remove(guest: GuestId, disk: AcquiredDisk): void {
    this.#set(
      guest,
      this.of(guest).filter((other) => other !== disk),
    );
  }

  #set(guest: GuestId, disks: readonly AcquiredDisk[]): void {
    if (disks.length === 0) this.#byGuest.delete(guest);
    else this.#byGuest.set(guest, disks);
    try {
      writeFileAtomically(this.#path, JSON.stringify([...this.#byGuest]), { sync: "none", createDirectory: false });
    } catch {
      // Only the next agent run reads the file, so a failed write must not keep a guest off.
    }
  }

  /** A missing or invalid file counts as empty. Polling rediscovers the disks of guests that are still active. */
  #read(): z.infer<typeof schema> {
    try {
      return schema.parse(JSON.parse(readUtf8(this.#path, "state")));
    } catch {
      return [];
    }
  }
}
