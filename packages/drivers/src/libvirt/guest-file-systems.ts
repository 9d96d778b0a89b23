/**
 * Freezes a guest's file systems through its guest agent. The guest agent does not say who froze them, so Berth marks
 * its own freeze in the live definition. That mark outlasts the agent and libvirtd, and ends with the guest's memory.
 */
import { AgentError } from "@berth/runtime/agent-error";
import { type Connection, type Domain, LibvirtError } from "node-libvirt";
import { childAttribute, devicesOf, rootOf } from "./migration/running-disks.ts";

const markUri = "urn:berth:freeze:1";
const statusSeconds = 5;
/** A freeze first writes the guest's cache to its disks. */
const freezeSeconds = 60;
const noDeadline = { deadlineMs: Number.POSITIVE_INFINITY };

export class GuestFileSystems {
  readonly #libvirt: Connection;
  readonly #domain: Domain;

  constructor(libvirt: Connection, domain: Domain) {
    this.#libvirt = libvirt;
    this.#domain = domain;
  }

  /** Does nothing without a connected guest agent. Call {@link thaw} even if this rejects. */
  async freeze(): Promise<void> {
    if (!isAgentConnected(await this.#libvirt.domains.xml(this.#domain))) return;
    if ((await this.#command("guest-fsfreeze-status", statusSeconds)) !== "thawed")
      throw new AgentError("OPERATION_FAILED", "another program has frozen them, and may thaw them at any moment");
    await this.#mark("<frozen/>");
    try {
      await this.#command("guest-fsfreeze-freeze", freezeSeconds);
    } catch (error) {
      // The guest agent has refused, perhaps because another program was faster. After a timeout, it may still freeze.
      if (error instanceof LibvirtError && error.message.includes("unable to execute QEMU agent command"))
        await this.#mark(null);
      throw error;
    }
  }

  /** Ends Berth's own freeze, if there is one. */
  async thaw(): Promise<void> {
    const { domains } = this.#libvirt;
    if (!(await domains.isActive(this.#domain)) || !(await domains.xml(this.#domain)).includes(markUri)) return;
    await this.#command("guest-fsfreeze-thaw", freezeSeconds);
    await this.#mark(null);
  }

  #mark(xml: string | null): Promise<void> {
    return this.#libvirt.domains.setMetadata(this.#domain, "element", xml, "freeze", markUri, { live: true });
  }

  /** libvirt's own calls for this have no timeout. */
  async #command(execute: string, seconds: number): Promise<unknown> {
    const line = JSON.stringify({ execute });
    const response = await this.#libvirt.guestAgent.command(this.#domain, line, seconds, undefined, noDeadline);
    return JSON.parse(response ?? "{}").return;
  }
}

function isAgentConnected(xml: string): boolean {
  return devicesOf(rootOf(xml), "channel").some(
    (channel) =>
      childAttribute(channel, "target", "name") === "org.qemu.guest_agent.0" &&
      childAttribute(channel, "target", "state") === "connected",
  );
}
