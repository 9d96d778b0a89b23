/** A domain that libvirt destroys when its connection ends in any way. */
import { rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { writeXml, type XmlElement } from "@berth/domain-xml";
import type { Connection, Domain } from "node-libvirt";
import { connect } from "./connect.ts";
import { agentChannel, agentCommand } from "./guest-agent.ts";
import { guestProcess } from "./guest-process.ts";
import { isLibvirtCode } from "./libvirt-failure.ts";
import { migrationSockets } from "./migration/migration-files.ts";
import { rootOf } from "./migration/running-disks.ts";

const noDeadline = { deadlineMs: Number.POSITIVE_INFINITY };

/** Returns a path that AppArmor opens to this guest alone, as it does those of a migration. */
export async function transientSocket(uri: string, guest: string, key: string): Promise<string> {
  await using connection = await connect(uri, {});
  return await pathFor(connection, guest, key);
}

async function pathFor(connection: Connection, guest: string, key: string): Promise<string> {
  return `${dirname((await migrationSockets(connection, guest)).disks)}/${key}.tunnelmigrate.dest.${guest}`;
}

export class TransientGuest {
  readonly hasAgentChannel: boolean;
  readonly #libvirt: Connection;
  readonly #domain: Domain;
  readonly #closing: AsyncDisposable;

  static async start(uri: string, definition: XmlElement, signal: AbortSignal): Promise<TransientGuest> {
    await using closing = new AsyncDisposableStack();
    const libvirt = closing.use(await connect(uri, {}));
    signal.throwIfAborted();
    const domain = await libvirt.domains.createXml(writeXml(definition), { autodestroy: true }, noDeadline);
    closing.defer(() => libvirt.domains.destroy(domain, {}).catch(() => {}));
    // If memory runs out, the kernel ends this process and no real guest.
    const pid = guestProcess({ guest: domain.name, uuid: domain.uuid })?.pid;
    if (pid !== undefined) await writeFile(`/proc/${pid}/oom_score_adj`, "1000");
    return new TransientGuest(libvirt, domain, agentChannel(definition) !== "none", closing.move());
  }

  private constructor(libvirt: Connection, domain: Domain, hasAgentChannel: boolean, closing: AsyncDisposable) {
    this.#libvirt = libvirt;
    this.#domain = domain;
    this.hasAgentChannel = hasAgentChannel;
    this.#closing = closing;
  }

  async state(): Promise<"answers" | "runs" | "has shut down" | "was paused by an error"> {
    try {
      const status = (await this.#libvirt.monitor.execute(this.#domain, "query-status")) as { status: string };
      if (status.status === "shutdown") return "has shut down";
      if (status.status !== "running") return "was paused by an error";
      if (agentChannel(rootOf(await this.#libvirt.domains.xml(this.#domain))) !== "connected") return "runs";
    } catch (error) {
      if (isLibvirtCode(error, "VIR_ERR_NO_DOMAIN", "VIR_ERR_OPERATION_INVALID")) return "has shut down";
      throw error;
    }
    return agentCommand(this.#libvirt, this.#domain, { execute: "guest-ping" }).then(
      () => "answers",
      () => "runs",
    );
  }

  /** @param use gets the path of a PNG file, which is removed afterward */
  async screenshot(use: (path: string) => Promise<void>): Promise<void> {
    const filename = await pathFor(this.#libvirt, this.#domain.name, "screen");
    try {
      await this.#libvirt.monitor.execute(this.#domain, "screendump", { filename, format: "png" });
      await use(filename);
    } finally {
      await rm(filename, { force: true });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#closing[Symbol.asyncDispose]();
  }
}
