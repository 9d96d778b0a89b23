import { type KeyObject, sign, verify } from "node:crypto";
import type { GossipEntry, HostId, Message } from "@berth/claims";
import { peerIdFromString } from "@libp2p/peer-id";
import { canonicalJson } from "../canonical-json.ts";
import { publicKeyOf } from "../identity/ed25519.ts";
import type { HostKey } from "../identity/host-key.ts";
import type { MemberList } from "../identity/member-list.ts";
import type { PeerTally } from "../peer-tally.ts";

export class RecentMap<Key, Value> {
  readonly #entries = new Map<Key, Value>();
  readonly #capacity: number;

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  get(key: Key): Value | undefined {
    return this.#entries.get(key);
  }

  delete(key: Key): void {
    this.#entries.delete(key);
  }

  set(key: Key, value: Value): void {
    if (this.#entries.size >= this.#capacity && !this.#entries.has(key))
      this.#entries.delete(this.#entries.keys().next().value as Key);
    this.#entries.set(key, value);
  }
}

/** Size of the cache of verified entries. After a reconnect, every peer sends the same entries again. */
const verifiedMax = 16_384;
/** This host's signatures are cached, since entries are resent after digest exchanges, on connect and on request. */
const signedMax = 8_192;

/**
 * Signs and verifies gossip entries. Entries are relayed, so only a signature proves their origin. It covers the fleet,
 * the origin, the agent run, the sequence number, the key and the body. A cached signature is dropped when its entry is
 * withdrawn, so that deleted guests use no memory here.
 */
export class EntryProofs {
  readonly #fleet: string;
  readonly #self: HostId;
  readonly #key: HostKey;
  readonly #tally: PeerTally;
  readonly #signed = new RecentMap<string, Pick<GossipEntry, "life" | "seq"> & { readonly proof: string }>(signedMax);
  readonly #publicKeys = new Map<string, KeyObject>();
  /** For each origin and key, the last entry that was verified, and the key that had signed it. */
  readonly #verified = new RecentMap<string, { readonly entry: GossipEntry; readonly peerId: string }>(verifiedMax);

  constructor(init: { readonly fleet: string; readonly self: HostId; readonly key: HostKey }, tally: PeerTally) {
    this.#fleet = init.fleet;
    this.#self = init.self;
    this.#key = init.key;
    this.#tally = tally;
  }

  /** Returns the message with this host's own entries signed. Relayed entries keep their signatures. */
  signed(message: Message): Message {
    if (message.kind !== "gossip-push") return message;
    const entries = message.entries.map((entry) => (entry.origin === this.#self ? this.#sign(entry) : entry));
    return { ...message, entries };
  }

  /** The connection authenticates the sender's own entries. Relayed ones are dropped without a valid signature. */
  checked(from: HostId, message: Message, members: MemberList): Message {
    if (message.kind !== "gossip-push") return message;
    const entries = message.entries.filter((entry) => entry.origin === from || this.#isVerified(entry, members, from));
    for (const { origin, key, body } of entries) if (body === null) this.#verified.delete(entryId(origin, key));
    return entries.length === message.entries.length ? message : { ...message, entries };
  }

  #sign(entry: GossipEntry): GossipEntry {
    const known = this.#signed.get(entry.key);
    if (known?.life === entry.life && known.seq === entry.seq) return { ...entry, proof: known.proof };
    const proof = sign(null, this.#signedBytes(entry), this.#key.signer).toString("base64");
    if (entry.body === null) this.#signed.delete(entry.key);
    else this.#signed.set(entry.key, { life: entry.life, seq: entry.seq, proof });
    return { ...entry, proof };
  }

  #isVerified(entry: GossipEntry, members: MemberList, from: HostId): boolean {
    const peerId = entry.origin === this.#self ? this.#key.peerId : members.host(entry.origin)?.peerId;
    // The origin has left the fleet. The sender may not know that yet, so no warning is logged.
    if (peerId === undefined) return false;
    const id = entryId(entry.origin, entry.key);
    const known = this.#verified.get(id);
    if (known?.peerId === peerId && JSON.stringify(known.entry) === JSON.stringify(entry)) return true;
    const proof = Buffer.from(entry.proof ?? "", "base64");
    if (proof.length === 64 && verify(null, this.#signedBytes(entry), this.#publicKey(peerId), proof)) {
      this.#verified.set(id, { entry, peerId });
      return true;
    }
    this.#tally.warn(
      "bad-proof",
      `an entry of ${entry.origin} relayed by ${from} is not signed by ${entry.origin}`,
      from,
    );
    return false;
  }

  #publicKey(peerId: string): KeyObject {
    const known = this.#publicKeys.get(peerId);
    if (known !== undefined) return known;
    const raw = peerIdFromString(peerId).publicKey?.raw ?? new Uint8Array(32);
    const publicKey = publicKeyOf(raw);
    this.#publicKeys.set(peerId, publicKey);
    return publicKey;
  }

  #signedBytes(entry: GossipEntry): Uint8Array {
    const { origin, life, seq, key, body } = entry;
    return Buffer.from(canonicalJson(["berth-gossip-entry-1", this.#fleet, origin, life, seq, key, body]));
  }
}

function entryId(origin: HostId, key: string): string {
  return `${origin}\n${key}`;
}
