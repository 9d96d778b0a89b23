import { type KeyObject, sign } from "node:crypto";
import { join } from "node:path";
import { privateKeyFromRaw } from "@libp2p/crypto/keys";
import type { Ed25519PrivateKey } from "@libp2p/interface";
import { peerIdFromPrivateKey, peerIdFromString } from "@libp2p/peer-id";
import { createRawKey, privateKeyOf, publicKeyOf } from "./ed25519.ts";
import { hostKeyFile, hostKeyKind as kind } from "./host-signer.ts";
import { createKeyFile, readKeyFile, removeKeyFile, replaceKeyFile } from "./key-file.ts";

/** A host's identity. Whoever has the private key is accepted as this host. */
export interface HostKey {
  readonly peerId: string;
  readonly privateKey: Ed25519PrivateKey;
  /** The same key for node:crypto, which signs at a third of libp2p's cost. */
  readonly signer: KeyObject;
}

export { hostKeyFile };

/**
 * Creates `host.key` on first use. A file that is corrupt or readable by others is refused, not replaced: a new key
 * would be a new host, and its guests would have two owners. @throws AgentError STATE_FILE_CORRUPT
 */
export async function loadHostKey(stateDir: string): Promise<HostKey> {
  const path = join(stateDir, hostKeyFile);
  const found = readKeyFile(path, kind);
  if (found !== undefined) return toHostKey(found);
  const created = createRawKey();
  createKeyFile(path, kind, created);
  // Read the file back, in case another agent started at the same time and created it first.
  return toHostKey(readKeyFile(path, kind) ?? created);
}

/** A new host key, stored beside the current key until the fleet has accepted it. */
export interface NextHostKey extends HostKey {
  install(): void;
}

/** Reuses the key of an interrupted rotation. @throws AgentError STATE_FILE_CORRUPT */
export function prepareNextHostKey(stateDir: string): NextHostKey {
  const path = join(stateDir, `${hostKeyFile}.next`);
  createKeyFile(path, kind, createRawKey());
  const raw = readKeyFile(path, kind) as Uint8Array;
  const install = () => {
    replaceKeyFile(join(stateDir, hostKeyFile), kind, raw);
    removeKeyFile(path);
  };
  return { ...toHostKey(raw), install };
}

export async function createHostKey(): Promise<HostKey> {
  return toHostKey(createRawKey());
}

export function publicKeyOfPeer(peerId: string): KeyObject | undefined {
  try {
    const parsed = peerIdFromString(peerId);
    return parsed.type === "Ed25519" ? publicKeyOf(parsed.publicKey.raw) : undefined;
  } catch {
    return undefined;
  }
}

function toHostKey(raw: Uint8Array): HostKey {
  const privateKey = privateKeyFromRaw(raw) as Ed25519PrivateKey;
  const signer = privateKeyOf(raw);
  // libp2p imports the key for each signature, which costs more than signing. Ed25519 signatures are deterministic.
  privateKey.sign = (message, options) => {
    options?.signal?.throwIfAborted();
    return sign(null, message.subarray(), signer);
  };
  return { peerId: peerIdFromPrivateKey(privateKey).toString(), privateKey, signer };
}
