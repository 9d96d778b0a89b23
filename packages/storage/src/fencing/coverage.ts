import type { HostId } from "@berth/claims";
import type { FenceDevice, FencingConfig } from "@berth/runtime/config/fencing";
import type { StorageProbe } from "../backend.ts";
import type { ClassifiedDisk } from "../classify.ts";
import { attempt } from "../kernel-files.ts";

export interface FencedDisk extends Pick<ClassifiedDisk, "backend" | "location"> {
  /** Whether the guest's definition declares a block device, even if this host does not have it yet. */
  readonly isBlock: boolean;
}

export type FenceLevel = readonly FenceDevice[];

export class FenceCoverage {
  readonly #config: Pick<FencingConfig, "devices" | "levels">;
  readonly #self: HostId | undefined;
  readonly #probe: Pick<StorageProbe, "blockDevice">;

  /** @param self the host whose parameters name the block devices; if undefined, any host's parameters are used */
  constructor(config: FencingConfig | undefined, self: HostId | undefined, probe: Pick<StorageProbe, "blockDevice">) {
    this.#config = config ?? { devices: [], levels: [] };
    this.#self = self;
    this.#probe = probe;
  }

  /**
   * Returns the levels that stop a host's writes to the disk, in order, each reduced to the devices that affect the
   * disk.
   *
   * @param disk undefined if the disk is unknown
   * @param host undefined for any host
   */
  levels(disk: FencedDisk | undefined, host?: HostId): readonly FenceLevel[] {
    return this.#config.levels
      .map((names) => this.#devicesOf(host).filter(({ name }) => names.includes(name)))
      .map((level) => level.filter((device) => device.cuts === "power" || this.#guards(device, disk)))
      .filter((level) => level.length > 0);
  }

  lockReleasers(disks: readonly FencedDisk[], host?: HostId): FenceLevel {
    const usesNfs4 = disks.some(({ backend }) => backend.name === "nfs4");
    return usesNfs4 ? this.#devicesOf(host).filter(({ cuts }) => cuts === "nfs-locks") : [];
  }

  gates(disks: readonly FencedDisk[], host: HostId): FenceLevel {
    return this.#devicesOf(host).filter((device) => disks.some((disk) => this.#guards(device, disk)));
  }

  #devicesOf(host: HostId | undefined): FenceLevel {
    return this.#config.devices.filter(({ hosts }) => host === undefined || Object.hasOwn(hosts, host));
  }

  #guards(device: FenceDevice, disk: FencedDisk | undefined): boolean {
    if (device.cuts !== "san" || disk === undefined) return false;
    const { backend, location } = disk;
    const mount = backend.name === "cluster-fs" ? location.file?.mount : undefined;
    if (!disk.isBlock && location.device === undefined && mount === undefined) return false;
    const layers = (mount === undefined ? location.device : attempt(() => this.#probe.blockDevice(mount.source)))
      ?.layers;
    if (backend.name === "drbd" || layers?.some((layer) => /\/block\/drbd\d+$/.test(layer))) return false;
    if (layers === undefined || layers.length === 0) return true;
    const units = layers.filter((layer) => /\/block\/sd[a-z]+$/.test(layer));
    const listed = this.#listedLayers(device);
    return units.length > 0 && (listed === undefined || units.every((unit) => listed.includes(unit)));
  }

  /** `fence_scsi` and `fence_mpath` guard only the units in `devices`. A switch has no such list. */
  #listedLayers({ hosts }: FenceDevice): readonly string[] | undefined {
    const { devices } = hosts[this.#self ?? ""] ?? Object.values(hosts)[0] ?? {};
    if (typeof devices !== "string") return undefined;
    return devices.split(/[, ]+/).flatMap((path) => attempt(() => this.#probe.blockDevice(path))?.layers ?? []);
  }
}
