import type { XmlElement } from "@berth/domain-xml";
import { type Connection, type Domain, LibvirtError } from "node-libvirt";
import { isLibvirtCode } from "./libvirt-failure.ts";
import { childAttribute, devicesOf } from "./migration/running-disks.ts";

export function agentChannel(definition: XmlElement): "connected" | "disconnected" | "none" {
  const channel = devicesOf(definition, "channel").find(
    (each) => childAttribute(each, "target", "name") === "org.qemu.guest_agent.0",
  );
  if (channel === undefined) return "none";
  return childAttribute(channel, "target", "state") === "connected" ? "connected" : "disconnected";
}

/** Sends a raw command, because libvirt's own calls to the guest agent have no timeout. */
export async function agentCommand(
  { guestAgent }: Connection,
  domain: Domain,
  command: { readonly execute: string; readonly arguments?: object },
  seconds = 5,
): Promise<unknown> {
  const options = { deadlineMs: Number.POSITIVE_INFINITY };
  const response = await guestAgent.command(domain, JSON.stringify(command), seconds, undefined, options);
  return JSON.parse(response ?? "{}").return;
}

/** Whether the guest agent did not respond. Since 11.2, libvirt has a second code for a command that it has sent. */
export function isAgentSilent(error: unknown): error is LibvirtError {
  return isLibvirtCode(error, "VIR_ERR_AGENT_UNRESPONSIVE", "VIR_ERR_AGENT_COMMAND_TIMEOUT");
}

/** Whether the guest agent responded with an error. Before 11.2, libvirt has no code for that. */
export function isAgentRefusal(error: unknown): boolean {
  if (!(error instanceof LibvirtError)) return false;
  return (
    error.code === "VIR_ERR_AGENT_COMMAND_FAILED" || error.message.includes("unable to execute QEMU agent command")
  );
}
