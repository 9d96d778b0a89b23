import { chmodSync, type FSWatcher, mkdirSync, readFileSync, statSync, watch, writeFileSync } from "node:fs";
import { join } from "node:path";
import { diskRecordOf } from "../../support/fleet/disk-record.ts";
import { fleetPolicy } from "../../support/fleet/fleet-policy.ts";
import { acknowledgingRom } from "./acknowledging-rom.ts";

export const guestName = "db";
/** On each host, a symlink to that host's {@link WritingGuest.directoryOf}. */
export const guestDirectory = "/run/writing-guest";

export const hostNames = ["h1", "h2"] as const;
export type Host = (typeof hostNames)[number];

/** The guest that policy confines to a host. */
export const pinnedName = (host: Host) => `pinned-${host}`;

/** Returns the `<disk>` of a host's pinned guest. Without one, that guest is idle. */
export type PinnedDisks = (host: Host) => string | undefined;

const haltInstruction = 0xf4;

export interface Acknowledgement {
  readonly host: Host;
  readonly number: number;
  /** Arrival time by `performance.now()`. */
  readonly atMs: number;
}

/** `source` is the whole `<source>` element. */
export function diskXml(type: "file" | "block" | "network" | "volume", source: string, cache = "none"): string {
  return `<disk type='${type}' device='disk'><driver name='qemu' type='raw' cache='${cache}'/>${source}<target dev='hda' bus='ide'/></disk>`;
}

export class WritingGuest implements Disposable {
  /** Acknowledgments in order of arrival. One that was in transit during a power cut is missing. */
  readonly acknowledged: Acknowledgement[] = [];
  readonly #directory: string;
  readonly #type: "kvm" | "qemu";
  readonly #watchers: FSWatcher[];

  constructor(directory: string, type: "kvm" | "qemu") {
    this.#directory = directory;
    this.#type = type;
    this.#watchers = hostNames.map((host, index) => {
      mkdirSync(this.directoryOf(host), { recursive: true });
      chmodSync(directory, 0o755);
      writeFileSync(join(this.directoryOf(host), "rom"), acknowledgingRom(type, index + 1));
      writeFileSync(join(this.directoryOf(host), "idle-rom"), Buffer.alloc(1 << 16, haltInstruction));
      writeFileSync(join(this.directoryOf(host), "pinned-serial"), "");
      return this.#follow(host);
    });
  }

  directoryOf(host: Host): string {
    return join(this.#directory, host);
  }

  /** @param pinnedDisks adds a pinned guest to each host */
  policy(disk: string, pinnedDisks?: PinnedDisks): string {
    const pinned = (pinnedDisks ? hostNames : []).map((host) => {
      const devices = pinnedDisks?.(host) ?? "";
      return { name: pinnedName(host), host, devices, edit: this.#edit(devices ? "rom" : "idle-rom", "pinned-serial") };
    });
    const movable = { name: guestName, host: hostNames.join("|"), devices: disk, edit: this.#edit("rom", "serial") };
    return fleetPolicy([movable, ...pinned]);
  }

  /** Grows with each acknowledged write of the host's pinned guest. */
  pinnedProgress(host: Host): number {
    return statSync(join(this.directoryOf(host), "pinned-serial")).size;
  }

  #edit(rom: string, serialFile: string): (xml: string) => string {
    const serial = `<serial type='file'><source path='${guestDirectory}/${serialFile}' append='on'/></serial>`;
    return (xml) =>
      xml
        .replace(/(?<=<domain type=')\w+/, this.#type)
        .replace(/(?<=type='rom'>)[^<]*/, `${guestDirectory}/${rom}`)
        .replace(/<serial .*<\/serial>/, serial);
  }

  [Symbol.dispose](): void {
    for (const watcher of this.#watchers) watcher.close();
  }

  #follow(host: Host): FSWatcher {
    const file = join(this.directoryOf(host), "serial");
    writeFileSync(file, "");
    let next = 1;
    return watch(file, () => {
      const bytes = readFileSync(file);
      for (; next < bytes.length; next += 1) {
        const [high, low] = [bytes.readUInt8(next - 1), bytes.readUInt8(next)];
        if (high >= 0x80 && low < 0x80)
          this.acknowledged.push({ host, number: ((high & 0x7f) << 7) | low, atMs: performance.now() });
      }
    });
  }
}

/** `disk` must have been read after the last acknowledgment; the guest may have kept writing. */
export function dataFaults(acknowledged: readonly Acknowledgement[], disk: Buffer): string[] {
  const head = disk.readUInt32LE(0);
  const faults = [...diskRecordOf(disk, { before: head, after: Number.POSITIVE_INFINITY }).faults];
  for (const [number, same] of Map.groupBy(acknowledged, ({ number }) => number)) {
    const hosts = same.map(({ host }) => host).join(" and ");
    if (same.length > 1) faults.push(`write ${number} was acknowledged on ${hosts}: the first one is lost`);
    if (number > head) faults.push(`write ${number} was acknowledged on ${hosts}, but the disk ends at ${head}`);
  }
  return faults;
}
