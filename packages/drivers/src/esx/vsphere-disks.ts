import { childrenNamed, newElement } from "@berth/domain-xml";
import type { VolumeStep } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import { datastoreOf } from "./machine-changes.ts";
import { VsphereFault } from "./vsphere-faults.ts";
import type { VsphereLocations } from "./vsphere-locations.ts";
import { reference, textIn } from "./vsphere-objects.ts";
import type { VsphereSession } from "./vsphere-session.ts";
import { runTask } from "./vsphere-tasks.ts";

export class VsphereDisks {
  readonly #session: VsphereSession;
  readonly #locations: VsphereLocations;

  constructor(session: VsphereSession, locations: VsphereLocations) {
    this.#session = session;
    this.#locations = locations;
  }

  async existing(paths: readonly string[]): Promise<ReadonlySet<string>> {
    const found = await Promise.all(paths.map((path) => this.#exists(path)));
    return new Set(paths.filter((_, index) => found[index]));
  }

  /** Creates a thin-provisioned disk or a copy of the backing disk. An existing disk is left unchanged. */
  async create({ path, capacityBytes = 0, backing }: VolumeStep, signal: AbortSignal | undefined): Promise<void> {
    if (await this.#exists(path)) return;
    const datacenter = reference("datacenter", await this.#locations.datacenter());
    await this.#makeDirectory(path);
    const manager = this.#session.service("virtualDiskManager");
    if (backing !== undefined) {
      const files = [
        newElement("sourceName", {}, [backing.path]),
        { ...datacenter, name: "sourceDatacenter" },
        newElement("destName", {}, [path]),
        { ...datacenter, name: "destDatacenter" },
      ];
      await runTask(this.#session, "CopyVirtualDisk_Task", manager, files, signal);
      return;
    }
    const spec = newElement("spec", { "xsi:type": "FileBackedVirtualDiskSpec" }, [
      newElement("diskType", {}, ["thin"]),
      newElement("adapterType", {}, ["lsiLogic"]),
      newElement("capacityKb", {}, [String(Math.ceil(capacityBytes / 1024))]),
    ]);
    const disk = [newElement("name", {}, [path]), datacenter, spec];
    await runTask(this.#session, "CreateVirtualDisk_Task", manager, disk, signal);
  }

  /**
   * Rejects a disk that is the base of snapshots, which an unregistered guest leaves behind. Attaching the base would
   * start the guest from old data and invalidate the deltas.
   *
   * @throws AgentError OPERATION_FAILED
   */
  async refuseSnapshotBase(path: string, signal: AbortSignal | undefined): Promise<void> {
    const [, directory, stem] = /^(.*\/|\[[^\]]+\] )([^/]+)\.vmdk$/.exec(path) ?? [];
    if (directory === undefined || stem === undefined) return;
    const browser = await this.#locations.browserOf(datastoreOf(path));
    const search = [
      newElement("datastorePath", {}, [directory.replace(/[/ ]$/, "")]),
      newElement("searchSpec", {}, [newElement("matchPattern", {}, ["*.vmdk"])]),
    ];
    const result = await runTask(this.#session, "SearchDatastore_Task", browser, search, signal).catch((error) =>
      error instanceof VsphereFault && error.fault === "FileNotFound" ? undefined : Promise.reject(error),
    );
    const files = result === undefined ? [] : childrenNamed(result, "file").map((file) => textIn(file, "path"));
    const delta = files.find((file) => /^(.*)-\d{6}\.vmdk$/.exec(file)?.[1] === stem);
    if (delta === undefined) return;
    throw new AgentError("OPERATION_FAILED", `${path} has the snapshot file ${delta}, which may hold newer data`, {
      remedy: "register the guest's .vmx file in vSphere, or consolidate the disk",
    });
  }

  async #makeDirectory(path: string): Promise<void> {
    const directory = path.slice(0, path.lastIndexOf("/"));
    try {
      await this.#session.call("MakeDirectory", this.#session.service("fileManager"), [
        newElement("name", {}, [directory]),
        reference("datacenter", await this.#locations.datacenter()),
        newElement("createParentDirectories", {}, ["true"]),
      ]);
    } catch (error) {
      if (!(error instanceof VsphereFault) || error.fault !== "FileAlreadyExists") throw error;
    }
  }

  async #exists(path: string): Promise<boolean> {
    if (!path.startsWith("[")) return false;
    try {
      await this.#session.call("QueryVirtualDiskUuid", this.#session.service("virtualDiskManager"), [
        newElement("name", {}, [path]),
        reference("datacenter", await this.#locations.datacenter()),
      ]);
      return true;
    } catch (error) {
      if (error instanceof VsphereFault && error.fault === "FileNotFound") return false;
      throw error;
    }
  }
}
