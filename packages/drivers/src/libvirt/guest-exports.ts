/**
 * Exports a running guest's disks over NBD, as they were at one moment (libvirt's pull mode). QEMU keeps what the guest
 * overwrites in scratch files, and never waits for the reader. So a slow copy cannot keep the guest from pausing.
 */

import { setTimeout as delay } from "node:timers/promises";
import { childrenNamed, descend, newElement, writeXml, type XmlElement } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { imageFiles } from "@berth/storage";
import { type Connection, type Domain, LibvirtError } from "node-libvirt";
import { connect } from "./connect.ts";
import { rootOf } from "./migration/running-disks.ts";

/** Tells Berth's exports from those of other backup tools. */
const socketName = "berth-export";
const pollMs = 50;
const endTimeoutMs = 30_000;

export class GuestExports {
  readonly #libvirt: Connection;
  readonly #domain: Domain;

  constructor(libvirt: Connection, domain: Domain) {
    this.#libvirt = libvirt;
    this.#domain = domain;
  }

  /** The directory of the guest's process. AppArmor lets QEMU create a socket only there. */
  get directory(): string {
    const status = rootOf(readUtf8(`/run/libvirt/qemu/${this.#domain.name}.xml`, "state"));
    const path = descend(status, "libDir")?.attributes.get("path");
    if (path !== undefined) return path;
    throw new AgentError("OPERATION_FAILED", `libvirt names no directory for ${this.#domain.name}`);
  }

  /** @param scratchFiles by the target of each disk @returns the export of each disk */
  async begin(scratchFiles: ReadonlyMap<string, string>): Promise<ReadonlyMap<string, imageFiles.ImageFile>> {
    const socket = `${this.directory}/${socketName}`;
    const disks = [...scratchFiles].map(([name, file]) =>
      newElement("disk", { name, type: "file", backup: "yes" }, [newElement("scratch", { file })]),
    );
    const parts = [newElement("server", { transport: "unix", socket }), newElement("disks", {}, disks)];
    const xml = writeXml(newElement("domainbackup", { mode: "pull" }, parts));
    await this.#libvirt.domains.beginBackup(this.#domain, xml, null, { deadlineMs: Number.POSITIVE_INFINITY });
    return new Map([...scratchFiles.keys()].map((target) => [target, imageFiles.nbdImage(socket, target)]));
  }

  async isOpen(): Promise<boolean> {
    const job = await this.#job();
    return job !== undefined && descend(job, "server")?.attributes.get("socket")?.endsWith(`/${socketName}`) === true;
  }

  /** Ends Berth's export, if there is one, and waits for that. Any other job continues. */
  end(): Promise<void> {
    return this.#abort(() => this.isOpen());
  }

  /** The same for a copy to one of `files` that QEMU itself writes, as for a clone of release 0.4.0. */
  endCopyTo(files: readonly string[]): Promise<void> {
    return this.#abort(async () => {
      const job = await this.#job();
      const disks = job === undefined ? [] : childrenNamed(descend(job, "disks") ?? job, "disk");
      return disks.some((disk) => files.includes(descend(disk, "target")?.attributes.get("file") ?? ""));
    });
  }

  async #abort(isRunning: () => Promise<boolean>): Promise<void> {
    if (!(await isRunning())) return;
    // The request fails if the job is already ending.
    const refusal = await this.#libvirt.domains.abortJob(this.#domain).catch((error: unknown) => error);
    for (const endMs = performance.now() + endTimeoutMs; await isRunning(); await delay(pollMs))
      if (performance.now() > endMs)
        throw refusal ?? new AgentError("OPERATION_FAILED", "QEMU has not yet ended the copy of the guest's disks");
  }

  async #job(): Promise<XmlElement | undefined> {
    const { domains } = this.#libvirt;
    try {
      return rootOf(await domains.backupXml(this.#domain));
    } catch (error) {
      if (error instanceof LibvirtError && error.code === "VIR_ERR_NO_DOMAIN_BACKUP") return undefined;
      if (await domains.isActive(this.#domain)) throw error;
      return undefined;
    }
  }
}

/** Ends Berth's exports of all guests, whose scratch files nobody watches any more. @returns false if one may remain */
export async function endAllExports(uri: string): Promise<boolean> {
  await using libvirt = await connect(uri);
  const domains = await libvirt.domains.list({ active: true });
  const outcomes = await Promise.allSettled(domains.map((domain) => new GuestExports(libvirt, domain).end()));
  return outcomes.every(({ status }) => status === "fulfilled");
}
