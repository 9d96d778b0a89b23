import {
  childrenNamed,
  descend,
  describeSource,
  disksByTarget,
  type GuestDisk,
  guestDisks,
  imageFormat,
  mapDisks,
  newElement,
  textOf,
  withChild,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import type { imageFiles } from "@berth/storage";
import type { Connection, Domain } from "node-libvirt";
import { connect } from "./connect.ts";
import { agentChannel } from "./guest-agent.ts";
import { GuestBitmaps } from "./guest-bitmaps.ts";
import { setClock } from "./guest-clocks.ts";
import { GuestExports } from "./guest-exports.ts";
import { GuestFileSystems } from "./guest-file-systems.ts";
import { GuestMirrors } from "./guest-mirrors.ts";
import { GuestOverlays } from "./guest-overlays.ts";
import { LiveMark } from "./live-mark.ts";
import { rootOf } from "./migration/running-disks.ts";
import { notesIn, type SnapshotNotes, withNotes } from "./snapshot-notes.ts";

export interface GuestSnapshot {
  readonly name: string;
  readonly createdMs: number;
  readonly parent: string | undefined;
  readonly isCurrent: boolean;
  readonly hasMemory: boolean;
  /** libvirt loads the memory before it adds the CPUs that were hot-plugged, which fails. */
  readonly hasAddedCpus: boolean;
  /** The disks and media that the guest had then. */
  readonly disks: readonly GuestDisk[];
  /** The targets of those disks, and of its empty drives. */
  readonly targets: readonly string[];
  /** The disks whose images contain the snapshot itself. */
  readonly internalDisks: readonly GuestDisk[];
  readonly notes: SnapshotNotes | undefined;
  /** For an external snapshot: the overlays that it began, and the images that hold its data. */
  readonly overlays: readonly {
    readonly target: string;
    readonly path: string;
    readonly base: string;
    readonly baseFormat: string;
  }[];
}

interface QemuDrive {
  readonly inserted?: {
    readonly ro: boolean;
    readonly image: { readonly filename: string; readonly snapshots?: readonly imageFiles.ImageSnapshot[] };
    readonly "node-name": string;
    readonly "dirty-bitmaps"?: readonly { readonly name: string }[];
  };
}

const noDeadline = { deadlineMs: Number.POSITIVE_INFINITY };

/** One-time operations on the images of a QEMU guest. They can take hours, so they have their own connection. */
export class GuestImages {
  readonly fileSystems: GuestFileSystems;
  readonly overlays: GuestOverlays;
  readonly mirrors: GuestMirrors;
  readonly exports: GuestExports;
  readonly bitmaps: GuestBitmaps;
  readonly #libvirt: Connection;
  readonly #domain: Domain;

  private constructor(libvirt: Connection, domain: Domain) {
    this.#libvirt = libvirt;
    this.#domain = domain;
    this.overlays = new GuestOverlays(libvirt, domain);
    this.mirrors = new GuestMirrors(libvirt, domain);
    this.exports = new GuestExports(libvirt, domain);
    this.bitmaps = new GuestBitmaps(libvirt, domain);
    this.fileSystems = new GuestFileSystems(libvirt, domain);
  }

  static async open(uri: string, guest: string): Promise<GuestImages> {
    const libvirt = await connect(uri);
    try {
      return new GuestImages(libvirt, await libvirt.domains.lookupByName(guest));
    } catch (error) {
      await libvirt.close();
      throw error;
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#libvirt.close();
  }

  isActive(): Promise<boolean> {
    return this.#libvirt.domains.isActive(this.#domain);
  }

  mark(name: string): LiveMark {
    return new LiveMark(this.#libvirt, this.#domain, name);
  }

  /** Sets an element in the metadata of both the running guest and its next start. */
  async setNote({ prefix, namespace }: Readonly<Record<"prefix" | "namespace", string>>, xml: string): Promise<void> {
    await this.#libvirt.domains.setMetadata(this.#domain, "element", xml, prefix, namespace, {
      live: await this.isActive(),
      config: true,
    });
  }

  /** Waits for calls that libvirt is still executing for a client that has died, by queuing an empty change. */
  awaitEarlierCalls(): Promise<void> {
    return this.#libvirt.domains.setMetadata(this.#domain, "element", null, null, "urn:berth:none", {}, noDeadline);
  }

  /** Undefined unless the guest is paused. */
  async pauseReason(): Promise<string | undefined> {
    const { state, reason } = await this.#libvirt.domains.state(this.#domain);
    return state === "paused" ? reason : undefined;
  }

  suspend(): Promise<void> {
    return this.#libvirt.domains.suspend(this.#domain, noDeadline);
  }

  resume(): Promise<void> {
    return this.#libvirt.domains.resume(this.#domain);
  }

  destroy(): Promise<void> {
    return this.#libvirt.domains.destroy(this.#domain);
  }

  /** @param notes of the snapshot whose memory the guest has just loaded */
  setClock(notes: SnapshotNotes | undefined): Promise<void> {
    return setClock(this.#libvirt, this.#domain, notes?.lacksAgent !== true);
  }

  hasSavedMemory(): Promise<boolean> {
    return this.#libvirt.domains.hasManagedSave(this.#domain);
  }

  /** The live definition, or the persistent one if the guest is off or `inactive` is set. */
  async definition(flags: { readonly inactive?: boolean } = {}): Promise<XmlElement> {
    return rootOf(await this.#libvirt.domains.xml(this.#domain, flags));
  }

  async capacityBytes(target: string): Promise<number> {
    return (await this.#libvirt.domains.blockInfo(this.#domain, target)).capacityBytes;
  }

  /** libvirt would also shrink the disk. */
  resize(target: string, bytes: number): Promise<void> {
    return this.#libvirt.domains.blockResize(this.#domain, target, bytes, { bytes: true });
  }

  /** Oldest first. */
  async snapshots(): Promise<readonly GuestSnapshot[]> {
    const { snapshots } = this.#libvirt;
    const found: GuestSnapshot[] = [];
    for (const each of await snapshots.list(this.#domain))
      found.push({
        ...snapshotIn(await snapshots.xml(each)),
        name: each.name,
        isCurrent: (await snapshots.isCurrent(each)) === 1,
      });
    return found.sort((a, b) => a.createdMs - b.createdMs);
  }

  async createInternalSnapshot(name: string): Promise<void> {
    const lacksAgent = (await this.isActive()) && agentChannel(await this.definition()) === "disconnected";
    const description = lacksAgent ? [newElement("description", {}, [withNotes("", { lacksAgent })])] : [];
    const xml = writeXml(newElement("domainsnapshot", {}, [newElement("name", {}, [name]), ...description]));
    await this.#libvirt.snapshots.create(this.#domain, xml, {}, noDeadline);
  }

  async hasCheckpoints(): Promise<boolean> {
    return (await this.#libvirt.checkpoints.list(this.#domain)).length > 0;
  }

  /** Also removes a running guest's bitmaps, including those that a power cut has left without a checkpoint. */
  async forgetCheckpoints(): Promise<void> {
    const { checkpoints, monitor } = this.#libvirt;
    const isActive = await this.isActive();
    for (const each of await checkpoints.list(this.#domain)) await checkpoints.delete(each, { metadataOnly: true });
    const drives = isActive ? ((await monitor.execute(this.#domain, "query-block")) as readonly QemuDrive[]) : [];
    for (const inserted of drives.flatMap((drive) => (drive.inserted?.ro === false ? drive.inserted : [])))
      for (const { name } of inserted["dirty-bitmaps"] ?? [])
        await monitor.execute(this.#domain, "block-dirty-bitmap-remove", { node: inserted["node-name"], name });
  }

  /** Replaces the guest's process with a paused one that has the snapshot's disks and memory. */
  loadSnapshot(name: string): Promise<void> {
    return this.#libvirt.snapshots.revert({ name, domain: this.#domain }, { paused: true }, noDeadline);
  }

  /** Defines the guest as it was when a snapshot without memory was taken. */
  async restoreDefinition(name: string): Promise<void> {
    const root = rootOf(await this.#libvirt.snapshots.xml({ name, domain: this.#domain }, { secure: true }));
    const definition = descend(root, "domain");
    if (definition !== undefined) await this.#libvirt.domains.define(writeXml(definition));
  }

  /** Replaces a disk in the definition of the guest's next start. */
  async redefineDisk(target: string, change: (disk: XmlElement) => XmlElement): Promise<void> {
    const root = rootOf(await this.#libvirt.domains.xml(this.#domain, { inactive: true, secure: true }));
    await this.#libvirt.domains.define(
      writeXml(mapDisks(root, (disk, each) => (each === target ? change(disk) : disk))),
    );
  }

  async markCurrent(name: string): Promise<void> {
    const { snapshots } = this.#libvirt;
    const xml = await snapshots.xml({ name, domain: this.#domain }, { secure: true });
    await snapshots.create(this.#domain, xml, { redefine: true, current: true });
  }

  async annotate(name: string, notes: SnapshotNotes | undefined): Promise<void> {
    const { snapshots } = this.#libvirt;
    const snapshot = { name, domain: this.#domain };
    const root = rootOf(await snapshots.xml(snapshot, { secure: true }));
    const text = withNotes(textOf(descend(root, "description") ?? newElement("")), notes);
    const current = (await snapshots.isCurrent(snapshot)) === 1;
    const xml = writeXml(withChild(root, newElement("description", {}, [text])));
    await snapshots.create(this.#domain, xml, { redefine: true, current });
  }

  /** Asks the running guest's QEMU for an image's internal snapshots. Undefined if that is not one of its disks. */
  async snapshotsIn(path: string): Promise<readonly imageFiles.ImageSnapshot[] | undefined> {
    const image = (await this.#driveOn(path))?.image;
    return image && (image.snapshots ?? []);
  }

  /** Has the running guest's QEMU delete an internal snapshot from one of its disks, if it is there. */
  async eraseSnapshot(path: string, name: string): Promise<void> {
    const drive = await this.#driveOn(path);
    if (drive?.image.snapshots?.some((each) => each.name === name) !== true) return;
    const args = { device: drive["node-name"], name };
    await this.#libvirt.monitor.execute(this.#domain, "blockdev-snapshot-delete-internal-sync", args, noDeadline);
  }

  async #driveOn(path: string): Promise<QemuDrive["inserted"]> {
    const drives = (await this.#libvirt.monitor.execute(this.#domain, "query-block")) as readonly QemuDrive[];
    // QEMU describes an image by JSON options if a file name cannot express them.
    const fileOf = (name = "") => (name.startsWith("json:") ? JSON.parse(name.slice(5)).file?.filename : name);
    return drives.find(({ inserted }) => fileOf(inserted?.image.filename) === path)?.inserted;
  }

  deleteSnapshot(name: string, flags: { readonly metadataOnly?: boolean } = {}): Promise<void> {
    return this.#libvirt.snapshots.delete({ name, domain: this.#domain }, flags, noDeadline);
  }
}

export function snapshotIn(xml: string): Omit<GuestSnapshot, "name" | "isCurrent"> {
  const root = rootOf(xml);
  const text = (...path: string[]) => textOf(descend(root, ...path) ?? newElement(""));
  const before = disksByTarget(descend(root, "domain") ?? root);
  const disksOfKind = (kind: string) =>
    childrenNamed(descend(root, "disks") ?? root, "disk").filter(
      ({ attributes }) => attributes.get("snapshot") === kind,
    );
  const internal = disksOfKind("internal").map(({ attributes }) => before.get(attributes.get("name") ?? ""));
  return {
    createdMs: Number(text("creationTime")) * 1000,
    parent: text("parent", "name") || undefined,
    hasMemory: descend(root, "memory")?.attributes.get("snapshot") === "internal",
    hasAddedCpus: childrenNamed(descend(root, "domain", "vcpus") ?? root, "vcpu").some(
      ({ attributes }) => attributes.get("enabled") === "yes" && attributes.get("hotpluggable") === "yes",
    ),
    disks: guestDisks(descend(root, "domain") ?? root),
    targets: [...before.keys()],
    internalDisks: guestDisks(newElement("domain", {}, [newElement("devices", {}, internal)])),
    notes: notesIn(text("description")),
    overlays: disksOfKind("external").map((disk) => {
      const target = disk.attributes.get("name") ?? "";
      const base = before.get(target) ?? newElement("disk");
      return { target, path: describeSource(disk), base: describeSource(base), baseFormat: imageFormat(base) ?? "raw" };
    }),
  };
}
