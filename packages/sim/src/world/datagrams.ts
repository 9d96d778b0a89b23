import type { Extension, Message } from "@berth/claims";
import type { Machine } from "../host/machine.ts";
import { voterOf } from "../oracle/stored-identity.ts";

export function isExtension(message: { readonly kind: string }): message is Extension {
  return message.kind === "extend" || message.kind === "extended";
}

/** Lets the oracle apply its renewal rules to a lease extension. Negative attempt numbers keep the two apart. */
export function asRenewal(from: Machine, { kind, cfg, life, inc, nonce, attempt }: Extension): Message {
  const head = { fleet: "sim", cfg, life, inc, attempt: -attempt };
  if (kind === "extend") return { ...head, kind: "renew", nonce };
  return { ...head, kind: "renew-reply", voter: voterOf(from) ?? "", verdict: { kind: "ack" }, late: [] };
}
