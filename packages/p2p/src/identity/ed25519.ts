import { createPrivateKey, createPublicKey, generateKeyPairSync, type KeyObject } from "node:crypto";

/** RFC 8410: the DER prefixes of an Ed25519 private and public key, before their 32 bytes. */
const privatePrefix = Buffer.from("302e020100300506032b657004220420", "hex");
const publicPrefix = Buffer.from("302a300506032b6570032100", "hex");

export function privateKeyOf(raw: Uint8Array): KeyObject {
  const key = Buffer.concat([privatePrefix, raw.subarray(0, 32)]);
  return createPrivateKey({ key, format: "der", type: "pkcs8" });
}

/** Imports a public key. Throws node:crypto's error unless `raw` is a 32-byte public key. */
export function publicKeyOf(raw: Uint8Array): KeyObject {
  return createPublicKey({ key: Buffer.concat([publicPrefix, raw]), format: "der", type: "spki" });
}

/** Generates a key: the seed followed by the public key, 32 bytes each. */
export function createRawKey(): Uint8Array {
  const { privateKey, publicKey } = generateKeyPairSync("ed25519");
  const seed = privateKey.export({ format: "der", type: "pkcs8" }).subarray(-32);
  const point = publicKey.export({ format: "der", type: "spki" }).subarray(-32);
  return Buffer.concat([seed, point]);
}
