/** Freezes a guest's file systems. The guest agent does not say who froze them, so Berth marks its own freeze. */
import { AgentError } from "@berth/runtime/agent-error";
import type { Connection, Domain } from "node-libvirt";
import { connect } from "./connect.ts";
import { agentChannel, agentCommand, isAgentRefusal } from "./guest-agent.ts";
import { LiveMark } from "./live-mark.ts";
import { rootOf } from "./migration/running-disks.ts";

/** A freeze first writes the guest's cache to its disks. */
const freezeSeconds = 60;

export class GuestFileSystems {
  readonly #libvirt: Connection;
  readonly #domain: Domain;
  readonly #mark: LiveMark;

  constructor(libvirt: Connection, domain: Domain) {
    this.#libvirt = libvirt;
    this.#domain = domain;
    this.#mark = new LiveMark(libvirt, domain, "freeze");
  }

  /** Does nothing without a connected guest agent. Call {@link thaw} even if this rejects. */
  async freeze(): Promise<void> {
    if (agentChannel(rootOf(await this.#libvirt.domains.xml(this.#domain))) !== "connected") return;
    if ((await this.#command("guest-fsfreeze-status")) !== "thawed")
      throw new AgentError("OPERATION_FAILED", "another program has frozen them, and may thaw them at any moment");
    await this.#mark.set(true);
    try {
      await this.#command("guest-fsfreeze-freeze", freezeSeconds);
    } catch (error) {
      // The guest agent has refused, perhaps because another program was faster. After a timeout, it may still freeze.
      if (isAgentRefusal(error)) await this.#mark.set(false);
      throw error;
    }
  }

  /**
   * Ends Berth's own freeze, if there is one. Windows ends a freeze by itself after 10 s, and then fails the thaw.
   *
   * @returns the error of a thaw after which the file systems are thawed all the same
   */
  async thaw(): Promise<{ readonly lapse?: unknown }> {
    if (!(await this.#mark.isSet())) return {};
    const outcome = await this.#command("guest-fsfreeze-thaw", freezeSeconds).then(
      () => ({}),
      async (lapse: unknown) => {
        if ((await this.#command("guest-fsfreeze-status").catch(() => "unknown")) !== "thawed") throw lapse;
        return { lapse };
      },
    );
    await this.#mark.set(false);
    return outcome;
  }

  #command(execute: string, seconds?: number): Promise<unknown> {
    return agentCommand(this.#libvirt, this.#domain, { execute }, seconds);
  }
}

/** Ends Berth's freezes of all guests of a hypervisor. @returns false if one may remain */
export async function thawAll(uri: string): Promise<boolean> {
  await using libvirt = await connect(uri);
  const domains = await libvirt.domains.list({ active: true });
  const outcomes = await Promise.allSettled(domains.map((domain) => new GuestFileSystems(libvirt, domain).thaw()));
  return outcomes.every(({ status }) => status === "fulfilled");
}
