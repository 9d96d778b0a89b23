/** The ground truth about one guest's images, definitions and firmware state, whatever the agents believe. */
import type { GuestProcess } from "../host/guest-process.ts";
import { entryOf } from "../time/map-entry.ts";

export interface DataSpec {
  /** Where policy puts the disk. With `local`, each host has an empty image of its own at the same path. */
  readonly storage: "shared" | "local";
  readonly firmware: boolean;
}

/** A disk image file. Images are compared by object identity: a copy is a different image, even at the same path. */
export interface Image {
  readonly path: string;
  readonly isShared: boolean;
  readonly backing?: Image;
  overlay?: Image;
  /** Number of the last write that the image contains. */
  generation: number;
}

export interface Firmware {
  generation: number;
}

interface HostFiles {
  /** The disk path in libvirt's persistent definition. */
  definition: string;
  /** Local files by path. A local file at a shared path means that the share is not mounted. */
  readonly images: Map<string, Image>;
  firmware: Firmware;
  /** The image that the last start opened. */
  opened: Image | undefined;
  /** Number of missing prerequisites, such as a bridge, that keep the host from starting the guest. */
  lacks: number;
}

export class GuestData {
  readonly name: string;
  readonly spec: DataSpec;
  readonly #shared = new Map<string, Image>();
  readonly #hosts = new Map<number, HostFiles>();
  readonly #images = new WeakMap<GuestProcess, Image>();
  readonly #policyPath: string;
  #paths = 0;

  constructor(name: string, spec: DataSpec) {
    this.name = name;
    this.spec = spec;
    const path = this.#newPath(spec.storage === "shared");
    this.#policyPath = path;
    if (spec.storage === "shared") this.#shared.set(path, { path, isShared: true, generation: 0 });
  }

  on(node: number): HostFiles {
    return entryOf(this.#hosts, node, () => {
      const path = this.#policyPath;
      const images = new Map<string, Image>();
      if (this.spec.storage === "local") images.set(path, { path, isShared: false, generation: 0 });
      return { definition: path, images, firmware: { generation: 0 }, opened: undefined, lacks: 0 };
    });
  }

  at(node: number, path: string): Image | undefined {
    return this.on(node).images.get(path) ?? this.#shared.get(path);
  }

  imageOf(node: number, process: GuestProcess): Image {
    const host = this.on(node);
    const image = this.#images.get(process) ?? host.opened ?? this.at(node, host.definition);
    if (image === undefined) throw new TypeError(`${this.name} has a process without a disk`);
    this.#images.set(process, image);
    return image;
  }

  snapshot(node: number, process: GuestProcess): void {
    const backing = this.imageOf(node, process);
    backing.overlay = { ...copyOf(backing, this.#newPath(backing.isShared), backing.isShared), backing };
    this.#pivot(node, process, backing.overlay);
  }

  /** Moves the disk as `blockcopy --pivot` does. The old image stays where it is. */
  moveDisk(node: number, process: GuestProcess, isShared: boolean): void {
    this.#pivot(node, process, copyOf(this.imageOf(node, process), this.#newPath(isShared), isShared));
  }

  copyTo(node: number, image: Image): boolean {
    const { images } = this.on(node);
    if (images.has(image.path)) return false;
    images.set(image.path, copyOf(image, image.path, false));
    return true;
  }

  canReceive(from: number, source: GuestProcess, to: number): boolean {
    const image = this.imageOf(from, source);
    return this.on(to).lacks === 0 && (!image.isShared || this.at(to, image.path) === image);
  }

  /** Applies a live migration, which carries along the definition, the firmware state and a local disk. */
  migrate(from: number, source: GuestProcess, to: number, copy: GuestProcess): void {
    const image = this.imageOf(from, source);
    this.on(to).firmware = { ...this.on(from).firmware };
    this.#pivot(to, copy, image.isShared ? image : copyOf(image, image.path, false));
  }

  #pivot(node: number, process: GuestProcess, image: Image): void {
    const host = this.on(node);
    (image.isShared ? this.#shared : host.images).set(image.path, image);
    host.definition = image.path;
    this.#images.set(process, image);
  }

  #newPath(isShared: boolean): string {
    this.#paths += 1;
    return `/${isShared ? "shared" : "local"}/${this.name}.${this.#paths}`;
  }
}

export function chainOf(image: Image | undefined): Image[] {
  return image === undefined ? [] : [image, ...chainOf(image.backing)];
}

function copyOf({ generation }: Image, path: string, isShared: boolean): Image {
  return { path, isShared, generation };
}
