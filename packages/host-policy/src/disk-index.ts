import type { GuestDisk } from "@berth/domain-xml";
import type { Diagnostic, EnvironmentPromise } from "@berth/model";
import { type ClassifiedDisk, classifyDisk, type DiskHost, mayBeVolume } from "@berth/storage";

/** Retry interval for a disk that does not exist yet. It is long because a host has the files of only a few guests. */
const missingRetryMs = 30_000;

interface Entry extends Pick<DiskHost, "resolveVolume" | "volumeGroups"> {
  readonly source: GuestDisk;
  readonly disk: ClassifiedDisk;
  /** On the `performance.now()` clock. */
  readonly expiresMs: number;
}

/** What the check of a pushed policy has found, so that putting it in force need not look again. */
export interface CheckedDisks {
  readonly promises: readonly EnvironmentPromise[];
  readonly index: DiskIndex;
  /** The result of `identityFindings`. */
  readonly conflicts: readonly Diagnostic[];
}

/**
 * The identities of the disks that a policy names. Its checks, its findings and its claims share one look at each disk.
 * Every evaluation gets a new index, because a path of an unchanged guest may lead to another disk by now. Starts and
 * attachments inspect their disks themselves.
 */
export class DiskIndex {
  readonly #entries = new Map<string, Entry>();

  /** Looks again if the disk had no identity, or if the storage pools or LVM volumes that it depends on have changed. */
  classify(source: GuestDisk, host: DiskHost): ClassifiedDisk {
    const [key, nowMs] = [keyOf(source), performance.now()];
    const resolveVolume = source.type === "volume" ? host.resolveVolume : undefined;
    const volumeGroups = mayBeVolume(source) ? host.volumeGroups : undefined;
    const known = this.#entries.get(key);
    if (
      known &&
      nowMs < known.expiresMs &&
      known.resolveVolume === resolveVolume &&
      known.volumeGroups === volumeGroups
    )
      return known.disk;
    const disk = classifyDisk(source, host);
    // Add jitter so that the retries do not coincide.
    const expiresMs = disk.identity ? Number.POSITIVE_INFINITY : nowMs + missingRetryMs * (1 + Math.random());
    this.#entries.set(key, { source, disk, expiresMs, resolveVolume, volumeGroups });
    return disk;
  }

  /** The devices that were missing or of an unknown kind, as a DRBD device is until it has come up. */
  unknownDevices(): readonly GuestDisk[] {
    return [...this.#entries.values()].flatMap(({ source, disk }) =>
      disk.backend.name === "unknown" && mayBeVolume(source) ? source : [],
    );
  }

  forget(sources: readonly GuestDisk[]): void {
    for (const source of sources) this.#entries.delete(keyOf(source));
  }
}

function keyOf(source: GuestDisk): string {
  return source.type === "network" ? JSON.stringify(source) : `${source.type} ${source.place}`;
}
