/** The ground truth about one guest's images, definitions and firmware state, whatever the agents believe. */
import type { GuestProcess } from "../host/guest-process.ts";
import { entryOf } from "../time/map-entry.ts";

export interface DataSpec {
  /** Where policy puts the disk. With `local`, each host has an empty image of its own at the same path. */
  readonly storage: "shared" | "local";
  readonly firmware: boolean;
  /** Whether a clean shutdown changes the firmware state, as it does that of a TPM. @default false */
  readonly writesAtShutdown?: boolean;
}

/** A disk image file. Images are compared by object identity: a copy is a different image, even at the same path. */
export interface Image {
  readonly path: string;
  readonly isShared: boolean;
  readonly inode: number;
  readonly backing?: Image;
  overlay?: Image;
  /** Number of the last write that the image contains. */
  generation: number;
  /** An operator is copying the image back over itself, so that the file lacks its end. */
  isHalfCopied?: boolean;
}

/** A file of firmware state on one host. Generation 0 is blank. */
export interface Firmware {
  readonly inode: number;
  generation: number;
}

/** libvirt's persistent definition. */
export interface Definition {
  readonly path: string;
  /** Counts the edits that do not affect data. */
  readonly revision: number;
}

interface HostFiles {
  /** By the guest's name, of which there are two after a rename. */
  readonly definitions: Map<string, Definition>;
  /** Local files by path. A local file at a shared path means that the share is not mounted. */
  readonly images: Map<string, Image>;
  firmware: Firmware | undefined;
  /** Called when the firmware file is written or removed, as by inotify. A replaced file loses its watchers. */
  readonly firmwareWatchers: Set<() => void>;
  /** The local disk that the last completed migration copied here, and the record that described its original. */
  received?: { readonly image: Image; readonly host: string; readonly epoch: number };
  /** The image that the last start opened. */
  opened: Image | undefined;
  /** Number of missing prerequisites, such as a bridge, that keep the host from starting the guest. */
  lacks: number;
}

export class GuestData {
  readonly name: string;
  readonly spec: DataSpec;
  /** The definition that policy describes. */
  readonly promised: Definition;
  readonly #shared = new Map<string, Image>();
  readonly #hosts = new Map<number, HostFiles>();
  readonly #images = new WeakMap<GuestProcess, Image>();
  readonly #onDefined: (node: number, guest: string) => void;
  #paths = 0;
  #inodes = 0;

  /** @param onDefined is called whenever libvirt rewrites a definition's file */
  constructor(name: string, spec: DataSpec, onDefined: (node: number, guest: string) => void) {
    this.name = name;
    this.spec = spec;
    this.#onDefined = onDefined;
    const path = this.#newPath(spec.storage === "shared");
    this.promised = { path, revision: 0 };
    if (spec.storage === "shared") this.#shared.set(path, this.#newImage(path, true, 0));
  }

  on(node: number): HostFiles {
    return entryOf(this.#hosts, node, () => {
      const { path } = this.promised;
      return {
        definitions: new Map(),
        images: new Map(this.spec.storage === "local" ? [[path, this.#newImage(path, false, 0)]] : []),
        firmware: undefined,
        firmwareWatchers: new Set(),
        opened: undefined,
        lacks: 0,
      };
    });
  }

  /** An overlay is on the same share as its backing images, so a copy that hides one of them hides it too. */
  at(node: number, path: string): Image | undefined {
    const { images } = this.on(node);
    const shared = this.#shared.get(path);
    const isHidden = chainOf(shared).some((each) => each.isShared && images.has(each.path));
    return images.get(path) ?? (isHidden ? undefined : shared);
  }

  /** Whether the files that this host finds below the image have the content on which the image was created. */
  hasBackingOf(node: number, { backing }: Image): boolean {
    return chainOf(backing).every(({ path, generation }) => this.at(node, path)?.generation === generation);
  }

  firmwareOn(node: number): number {
    return this.on(node).firmware?.generation ?? 0;
  }

  define(node: number, guest: string, definition: Definition): void {
    this.on(node).definitions.set(guest, definition);
    this.#onDefined(node, guest);
  }

  /** Opens the guest's files for a start, as libvirt and QEMU do. Returns the reason if that fails. */
  open(node: number, guest: string): string | undefined {
    const host = this.on(node);
    const { path } = host.definitions.get(guest) ?? {};
    if (path === undefined) return "the domain is not defined";
    if (host.lacks > 0) return "its bridge is missing";
    const image = this.at(node, path);
    if (image === undefined) return `its disk ${path} is missing`;
    if (chainOf(image).some((each) => this.at(node, each.path) === undefined)) return "a backing image is missing";
    host.opened = image;
    if (this.spec.firmware && host.firmware === undefined) this.replaceFirmware(node, 0);
    return undefined;
  }

  imageOf(node: number, process: GuestProcess): Image {
    const image = this.#images.get(process) ?? this.on(node).opened;
    if (image === undefined) throw new TypeError(`${this.name} has a process without a disk`);
    this.#images.set(process, image);
    return image;
  }

  /** @param isShared where the overlay is created. @default beside its backing image */
  snapshot(node: number, process: GuestProcess, isShared?: boolean): void {
    const backing = this.imageOf(node, process);
    backing.overlay = { ...this.#copyToNewPath(backing, isShared ?? backing.isShared), backing };
    this.#pivot(node, process, backing.overlay);
  }

  /** Moves the disk as `blockcopy --pivot` does. The old image stays where it is. */
  moveDisk(node: number, process: GuestProcess, isShared: boolean): void {
    this.#pivot(node, process, this.#copyToNewPath(this.imageOf(node, process), isShared));
  }

  /** Copies the disk of a guest that is off to shared storage, and defines the guest on the copy. */
  moveIdleDisk(node: number, guest: string, image: Image): Image {
    const copy = this.#copyToNewPath(image, true);
    this.#attach(node, guest, copy);
    return copy;
  }

  /** Changes the definition without touching any data, as `virsh desc --config` does. */
  edit(node: number, guest: string): void {
    const definition = this.on(node).definitions.get(guest);
    if (definition !== undefined) this.define(node, guest, { ...definition, revision: definition.revision + 1 });
  }

  /** Writes the firmware file in place, as QEMU does. */
  writeFirmware(node: number, generation: number): void {
    const host = this.on(node);
    if (host.firmware === undefined) this.replaceFirmware(node, generation);
    else host.firmware.generation = generation;
    for (const changed of host.firmwareWatchers) changed();
  }

  /** Puts a new file in the place of the firmware file, or removes it. */
  replaceFirmware(node: number, generation: number | undefined): void {
    const host = this.on(node);
    const watchers = [...host.firmwareWatchers];
    host.firmwareWatchers.clear();
    host.firmware = generation === undefined ? undefined : { inode: ++this.#inodes, generation };
    for (const changed of watchers) changed();
  }

  copyTo(node: number, { path, generation }: Image): boolean {
    const { images } = this.on(node);
    if (images.has(path)) return false;
    images.set(path, this.#newImage(path, false, generation));
    return true;
  }

  canReceive(from: number, source: GuestProcess, to: number): boolean {
    const image = this.imageOf(from, source);
    const isThere = this.at(to, image.path) === image && this.hasBackingOf(to, image);
    return this.on(to).lacks === 0 && (!image.isShared || isThere);
  }

  /** Begins a live migration: the destination's process has the source's disk, or an empty file for a local one. */
  receive(from: number, source: GuestProcess, copy: GuestProcess): void {
    const image = this.imageOf(from, source);
    this.#images.set(copy, image.isShared ? image : this.#newImage(image.path, false, 0));
  }

  /** Applies a live migration, which carries along the definition, the firmware state and a local disk. */
  migrate(from: number, source: GuestProcess, to: number, copy: GuestProcess): void {
    const image = this.imageOf(to, copy);
    if (!image.isShared) image.generation = this.imageOf(from, source).generation;
    if (this.spec.firmware) this.writeFirmware(to, this.firmwareOn(from));
    this.#attach(to, source.guest, image, this.on(from).definitions.get(source.guest));
  }

  #pivot(node: number, process: GuestProcess, image: Image): void {
    this.#images.set(process, image);
    this.#attach(node, process.guest, image);
  }

  #attach(node: number, guest: string, image: Image, definition = this.on(node).definitions.get(guest)): void {
    (image.isShared ? this.#shared : this.on(node).images).set(image.path, image);
    this.on(node).opened = image;
    this.define(node, guest, { revision: 0, ...definition, path: image.path });
  }

  #copyToNewPath({ generation }: Image, isShared: boolean): Image {
    return this.#newImage(this.#newPath(isShared), isShared, generation);
  }

  #newImage(path: string, isShared: boolean, generation: number): Image {
    return { path, isShared, inode: ++this.#inodes, generation };
  }

  #newPath(isShared: boolean): string {
    this.#paths += 1;
    return `/${isShared ? "shared" : "local"}/${this.name}.${this.#paths}`;
  }
}

export function chainOf(image: Image | undefined): Image[] {
  return image === undefined ? [] : [image, ...chainOf(image.backing)];
}

export function guestOfPath(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1, path.lastIndexOf("."));
}
