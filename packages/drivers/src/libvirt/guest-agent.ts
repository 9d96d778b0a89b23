import type { XmlElement } from "@berth/domain-xml";
import type { Connection, Domain } from "node-libvirt";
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
