/** Where one guest's data really is: its images, each host's definition of it, and its firmware state. No agent's opinion is kept here. */
import type { GuestProcess } from "../host/guest-process.ts";
import { entryOf } from "../time/map-entry.ts";

export interface DataSpec {
  /** Where policy puts the disk. With `local`, each host has an empty image of its own at the same path. */
  readonly storage: "shared" | "local";
  /** It has UEFI variables or a TPM, which each host keeps locally. */
  readonly firmware: boolean;
}

/** One file. Its identity is that of the object: a copy is another image, even at the same path. */
export interface Image {
  readonly path: string;
  readonly isShared: boolean;
  readonly backing?: Image;
  overlay?: Image;
  /** The last write that it contains. */
  generation: number;
}

export interface Firmware {
  generation: number;
}

/** What one host has of the guest. */
interface HostFiles {
  /** The path in libvirt's persistent definition. */
  definition: string;
  /** At a shared path, a local file means that the share is not mounted. */
  readonly images: Map<string, Image>;
  firmware: Firmware;
  /** What the last start opened. */
  opened: Image | undefined;
  /** Counts the reasons for which the host cannot start the guest, such as a missing bridge. */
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

  /** The image that a process writes to. */
  imageOf(node: number, process: GuestProcess): Image {
    const host = this.on(node);
    const image = this.#images.get(process) ?? host.opened ?? this.at(node, host.definition);
    if (image === undefined) throw new TypeError(`${this.name} has a process without a disk`);
    this.#images.set(process, image);
    return image;
  }

  /** An external snapshot. */
  snapshot(node: number, process: GuestProcess): void {
    const backing = this.imageOf(node, process);
    backing.overlay = { ...copyOf(backing, this.#newPath(backing.isShared), backing.isShared), backing };
    this.#pivot(node, process, backing.overlay);
  }

  /** `blockcopy --pivot`. The old image stays where it is. */
  moveDisk(node: number, process: GuestProcess, isShared: boolean): void {
    this.#pivot(node, process, copyOf(this.imageOf(node, process), this.#newPath(isShared), isShared));
  }

  /** Puts a copy of the image at its path on a host that has no local file there. Returns whether it did. */
  copyTo(node: number, image: Image): boolean {
    const { images } = this.on(node);
    if (images.has(image.path)) return false;
    images.set(image.path, copyOf(image, image.path, false));
    return true;
  }

  /** Whether a live migration finds what it needs. */
  canReceive(from: number, source: GuestProcess, to: number): boolean {
    const image = this.imageOf(from, source);
    return this.on(to).lacks === 0 && (!image.isShared || this.at(to, image.path) === image);
  }

  /** A live migration takes the definition, the firmware state and a local disk along. */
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

/** The image and all below it. */
export function chainOf(image: Image | undefined): Image[] {
  return image === undefined ? [] : [image, ...chainOf(image.backing)];
}

function copyOf({ generation }: Image, path: string, isShared: boolean): Image {
  return { path, isShared, generation };
}
