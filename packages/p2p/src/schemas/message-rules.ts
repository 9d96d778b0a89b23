import type { Message } from "@berth/claims";
import type { MemberRole } from "../peer-network.ts";

export function isAllowed(role: MemberRole, message: Message): boolean {
  if (role !== "observer") return true;
  return message.kind === "gossip-digest" || message.kind === "gossip-summary" || message.kind === "gossip-want";
}

/** Whether the peer's release supports this kind of message. The peer would reject an unknown kind as malformed. */
export function isKnownTo(peer: { can(feature: string): boolean }, { kind }: Message): boolean {
  if (kind === "extending") return peer.can("extended-leases");
  if (kind === "collect" || kind === "collect-reply") return peer.can("collection");
  return (kind !== "hold" && kind !== "hold-reply") || peer.can("holds");
}

/** Returns the message without the fields that the peer's release would reject. */
export function readableBy(peer: { can(feature: string): boolean }, message: Message): Message {
  if ("withholdsLeases" in message && !peer.can("withheld-leases")) {
    const { withholdsLeases: _unknown, ...rest } = message;
    return readableBy(peer, rest);
  }
  if ("standbys" in message && !peer.can("standby-hosts")) {
    const { standbys: _unknown, ...rest } = message;
    return rest;
  }
  if (!("stops" in message) || peer.can("guest-power")) return message;
  const { stops: _unknown, ...rest } = message;
  return rest;
}

/** Votes and lease renewals are latency-critical, so they take priority over gossip and snapshots. */
export function priorityOf(message: Message): "urgent" | "bulk" {
  switch (message.kind) {
    case "gossip-push":
    case "gossip-digest":
    case "gossip-summary":
    case "gossip-want":
    case "snapshot-reply":
    case "install":
      return "bulk";
    default:
      return "urgent";
  }
}

/** Splits a message into two that together are equivalent to it. Returns undefined if it cannot be split. */
export function splitMessage(message: Message): readonly [Message, Message] | undefined {
  if (message.kind !== "gossip-push" || message.entries.length < 2) return undefined;
  const middle = message.entries.length >> 1;
  return [
    { ...message, entries: message.entries.slice(0, middle) },
    { ...message, entries: message.entries.slice(middle) },
  ];
}
