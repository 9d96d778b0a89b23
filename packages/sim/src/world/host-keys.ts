import type { GossipEntry, Message } from "@berth/claims";
import type { Machine } from "../host/machine.ts";

/** Models the signatures of gossip entries: the transport rejects an entry that a host's former key has signed. */
export class HostKeys {
  readonly #signers = new WeakMap<GossipEntry, { readonly machine: Machine; readonly installation: number }>();

  sign(machine: Machine, message: Message): void {
    if (message.kind !== "gossip-push") return;
    const signer = { machine, installation: machine.installation };
    for (const entry of message.entries) if (entry.origin === machine.identity) this.#signers.set(entry, signer);
  }

  checked(message: Message): Message {
    if (message.kind !== "gossip-push") return message;
    return { ...message, entries: message.entries.filter((entry) => !this.hasFormerKey(entry)) };
  }

  hasFormerKey(entry: GossipEntry): boolean {
    const signer = this.#signers.get(entry);
    return signer !== undefined && signer.installation !== signer.machine.installation;
  }
}
