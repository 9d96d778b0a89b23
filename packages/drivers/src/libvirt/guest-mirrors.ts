/** Copies the disks of a running guest to any kind of storage. The guest's own writes never wait for the copy. */
import {
  childNamed,
  describeSource,
  disksByTarget,
  withoutChildren,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import type { Connection, Domain } from "node-libvirt";
import { rootOf } from "./migration/running-disks.ts";

const noDeadline = { deadlineMs: Number.POSITIVE_INFINITY };

export class GuestMirrors {
  readonly #libvirt: Connection;
  readonly #domain: Domain;

  constructor(libvirt: Connection, domain: Domain) {
    this.#libvirt = libvirt;
    this.#domain = domain;
  }

  /** @param to an existing disk of the same size */
  begin(target: string, to: XmlElement, bytesPerSecond?: number): Promise<void> {
    const xml = writeXml(withoutChildren(to, "target"));
    return this.#libvirt.domains.blockCopy(
      this.#domain,
      target,
      xml,
      new Map(bytesPerSecond === undefined ? [] : [["bandwidth", bytesPerSecond]]),
      { reuseExternal: true, transientJob: true },
      noDeadline,
    );
  }

  /** The source of the disk's copy, or undefined if it is not being copied. */
  async destinationOf(target: string): Promise<string | undefined> {
    const disk = disksByTarget(rootOf(await this.#libvirt.domains.xml(this.#domain))).get(target);
    const mirror = disk && childNamed(disk, "mirror");
    return mirror && describeSource(mirror);
  }

  /** A copy that is ready then has the disk's contents of this moment. With `pivot`, the guest continues on it. */
  end(target: string, pivot = false): Promise<void> {
    return this.#libvirt.domains.abortBlockJob(this.#domain, target, { pivot }, noDeadline);
  }
}
