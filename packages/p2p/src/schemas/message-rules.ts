import type { Message } from "@berth/claims";
import type { MemberRole } from "../peer-network.ts";

export function isAllowed(role: MemberRole, message: Message): boolean {
  if (role !== "observer") return true;
  return message.kind === "gossip-digest" || message.kind === "gossip-summary" || message.kind === "gossip-want";
}

/**
 * Whether the message may be exchanged with an outdated peer. That peer gets no vote and no lease, but it may run guests
 * in gossip mode, which would start a second time without its adverts.
 */
export function isGossip({ kind }: Message): boolean {
  return kind.startsWith("gossip-");
}

/** Whether a broadcast must bypass the topic, on which an outdated peer would take this kind for malformed. */
export function isSentDirectly({ kind }: Message): boolean {
  return ["extending", "collect", "collect-reply", "hold", "hold-reply"].includes(kind);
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
