import type { GuestId, ProcessIdentity } from "@berth/claims";
import { hasEnded, isAlive } from "@berth/drivers/libvirt/guest-process";
import type { ClassifiedDisk, StorageHost } from "@berth/storage";

type Disk = Pick<ClassifiedDisk, "backend" | "location"> & { readonly place: string };

interface Sighting {
  readonly disk: Disk;
  readonly process: ProcessIdentity;
  /** The clients that had the disk open at every check. The guest's is among them, and is known once it is alone. */
  candidates?: readonly string[];
  dueMs: number;
}

const retryMs = 30_000;

/**
 * Learns which storage client is a guest's QEMU, so that its lock can be broken when it crashes. The address alone does
 * not tell, because a backup on the same host may hold the lock.
 */
export class DiskClients {
  readonly #host: StorageHost;
  readonly #addresses: () => readonly string[];
  readonly #byGuest = new Map<GuestId, Map<string, Sighting>>();
  /** The tools run one at a time, since each takes 60 MB. */
  #queue = Promise.resolve();

  constructor(host: StorageHost, addresses: () => readonly string[]) {
    this.#host = host;
    this.#addresses = addresses;
  }

  /** Call while the guest executes, when its QEMU is sure to have the disk open. Never rejects. */
  observe(guest: GuestId, disk: Disk, processOf: () => ProcessIdentity | undefined, nowMs: number): Promise<void> {
    const disks = this.#byGuest.get(guest) ?? new Map<string, Sighting>();
    const known = disks.get(disk.place);
    if (known !== undefined && nowMs < known.dueMs) return this.#queue;
    const process = known?.process ?? processOf();
    if (process === undefined) return this.#queue;
    const sighting: Sighting = { ...known, disk, process, dueMs: Number.POSITIVE_INFINITY };
    this.#byGuest.set(guest, disks.set(disk.place, sighting));
    this.#queue = this.#queue.then(async () => {
      const found = (await disk.backend.clients?.(disk.location, this.#host, this.#addresses()).catch(() => [])) ?? [];
      const lasting = found.filter((client) => sighting.candidates?.includes(client) !== false);
      if (lasting.length > 0 && isAlive(process)) sighting.candidates = lasting;
      if (sighting.candidates?.length !== 1) sighting.dueMs = nowMs + retryMs;
    });
    return this.#queue;
  }

  /** Frees the locks of the guest's last process if that has exited. @throws the storage tool's error */
  async evict(guest: GuestId): Promise<void> {
    const sightings = [...(this.#byGuest.get(guest)?.values() ?? [])];
    this.#byGuest.delete(guest);
    await Promise.all(
      sightings.map(({ disk, process, candidates: [client, ...others] = [] }) =>
        client !== undefined && others.length === 0 && hasEnded(process)
          ? disk.backend.evict?.(disk.location, this.#host, client)
          : undefined,
      ),
    );
  }
}
