/** Disks as files of vSphere's datastores, such as `[datastore1] web1/web1.vmdk`. */
import { newElement } from "@berth/domain-xml";
import type { VolumeStep } from "@berth/planner";
import { VsphereFault } from "./vsphere-faults.ts";
import type { VspherePlaces } from "./vsphere-places.ts";
import { reference, type VsphereSession } from "./vsphere-session.ts";

export class VsphereDisks {
  readonly #session: VsphereSession;
  readonly #places: VspherePlaces;

  constructor(session: VsphereSession, places: VspherePlaces) {
    this.#session = session;
    this.#places = places;
  }

  /** Those of the paths at which there is a disk. */
  async existing(paths: readonly string[]): Promise<ReadonlySet<string>> {
    const found = await Promise.all(paths.map((path) => this.#isThere(path)));
    return new Set(paths.filter((_, index) => found[index]));
  }

  /** Makes a disk that grows as it is written to, and its folder; one that is there stays. */
  async create({ path, capacityBytes = 0, backing }: VolumeStep): Promise<void> {
    if (await this.#isThere(path)) return;
    const datacenter = reference("datacenter", await this.#places.datacenter());
    await this.#makeFolder(path);
    const manager = this.#session.service("virtualDiskManager");
    if (backing !== undefined) {
      await this.#session.task("CopyVirtualDisk_Task", manager, [
        newElement("sourceName", {}, [backing.path]),
        { ...datacenter, name: "sourceDatacenter" },
        newElement("destName", {}, [path]),
        { ...datacenter, name: "destDatacenter" },
      ]);
      return;
    }
    const spec = newElement("spec", { "xsi:type": "FileBackedVirtualDiskSpec" }, [
      newElement("diskType", {}, ["thin"]),
      newElement("adapterType", {}, ["lsiLogic"]),
      newElement("capacityKb", {}, [String(Math.ceil(capacityBytes / 1024))]),
    ]);
    await this.#session.task("CreateVirtualDisk_Task", manager, [newElement("name", {}, [path]), datacenter, spec]);
  }

  async #makeFolder(path: string): Promise<void> {
    const folder = path.slice(0, path.lastIndexOf("/"));
    try {
      await this.#session.call("MakeDirectory", this.#session.service("fileManager"), [
        newElement("name", {}, [folder]),
        reference("datacenter", await this.#places.datacenter()),
        newElement("createParentDirectories", {}, ["true"]),
      ]);
    } catch (error) {
      if (!(error instanceof VsphereFault) || error.fault !== "FileAlreadyExists") throw error;
    }
  }

  async #isThere(path: string): Promise<boolean> {
    if (!path.startsWith("[")) return false;
    try {
      await this.#session.call("QueryVirtualDiskUuid", this.#session.service("virtualDiskManager"), [
        newElement("name", {}, [path]),
        reference("datacenter", await this.#places.datacenter()),
      ]);
      return true;
    } catch (error) {
      if (error instanceof VsphereFault && error.fault === "FileNotFound") return false;
      throw error;
    }
  }
}
