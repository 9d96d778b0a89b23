/**
 * The recovery key opens what a backup directory has of a fleet's keys and TPM state. Every member can seal data to its
 * public half (X25519, HKDF and AES-GCM), and none needs the private one for that.
 */
import {
  createCipheriv,
  createDecipheriv,
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  hkdfSync,
  type KeyObject,
} from "node:crypto";
import { dirname, join, resolve } from "node:path";
import { readJson } from "@berth/fleet/membership/fleet-files";
import { recoveryKeyFile } from "@berth/fleet/membership/fleet-key";
import { firstKey, markOfKey } from "@berth/host-policy/creation-tag";
import type { MemberDocument } from "@berth/p2p/member-document";
import { plainName } from "@berth/p2p/schemas/fleet-schema";
import { AgentError } from "@berth/runtime/agent-error";
import * as z from "zod";

const keyText = z.base64url().length(43);

export const recoveryKeySchema = z.object({
  format: z.literal("berth-recovery-key"),
  version: z.literal(1),
  fleet: z.string().regex(plainName),
  /** The fleet's first public key, which shows whether a host's backup is authentic. */
  foundingKey: z.string().max(64),
  publicKey: keyText,
  privateKey: keyText,
});

export const sealedDataSchema = z.object({ to: keyText, ephemeral: keyText, tag: z.string(), text: z.string() });

export type RecoveryKey = z.infer<typeof recoveryKeySchema>;
export type SealedData = z.infer<typeof sealedDataSchema>;
/** Names what is sealed. The key for one context opens nothing else. */
export type SealContext = readonly ["tpm", uuid: string, backup: string] | readonly ["host", host: string];

export function tpmContext({ uuid, name }: { readonly uuid: string; readonly name: string }): SealContext {
  return ["tpm", uuid, name];
}

/** Each key encrypts one message. */
const nonce = Buffer.alloc(12);

export function newRecoveryKey(members: MemberDocument): RecoveryKey {
  const { x = "", d = "" } = generateKeyPairSync("x25519").privateKey.export({ format: "jwk" });
  const identity = { fleet: members.fleet, foundingKey: firstKey(members) };
  return { format: "berth-recovery-key", version: 1, ...identity, publicKey: x, privateKey: d };
}

/** Undefined if the file does not exist. @throws AgentError FLEET_INVALID */
export function readRecoveryKey(file: string): RecoveryKey | undefined {
  const remedy = "use the key file of `berth backup setup`";
  const key = readJson(file, recoveryKeySchema, remedy, { allowPipe: true, repair: asWritten });
  if (key !== undefined && createPublicKey(privateKeyOf(key)).export({ format: "jwk" }).x !== key.publicKey)
    throw new AgentError("FLEET_INVALID", `${file} is damaged`, { remedy });
  return key;
}

/** Takes back what mail, word processors and printouts do to a line. No value of a key file has any of these characters. */
function asWritten(text: string): string {
  return text
    .replace(/[\s>\p{Cf}]/gu, "")
    .replace(/[\p{Pi}\p{Pf}„″]/gu, '"')
    .replace(/\p{Pd}/gu, "-");
}

export function storedRecoveryKey(stateDir: string): RecoveryKey | undefined {
  return readRecoveryKey(join(stateDir, recoveryKeyFile));
}

/** Two fleets may have one name, and share a directory. */
export function fleetFolder(directory: string, { fleet, foundingKey }: Pick<RecoveryKey, "fleet" | "foundingKey">) {
  return join(directory, `${fleet}-${markOfKey(foundingKey).slice(0, 8)}`);
}

/** Returns the fleet's folder for a source of backups, which may be that folder itself. */
export function sourceFolder(from: string, key: Pick<RecoveryKey, "fleet" | "foundingKey">): string {
  return fleetFolder(dirname(from), key) === resolve(from) ? resolve(from) : fleetFolder(from, key);
}

export function seal(text: string, to: string, context: SealContext): SealedData {
  const { privateKey, publicKey } = generateKeyPairSync("x25519");
  const ephemeral = publicKey.export({ format: "jwk" }).x ?? "";
  const cipher = createCipheriv("aes-256-gcm", derive(privateKey, to, [ephemeral, ...context]), nonce);
  const bytes = Buffer.concat([cipher.update(text), cipher.final()]);
  return { to, ephemeral, tag: cipher.getAuthTag().toString("base64"), text: bytes.toString("base64") };
}

/** Returns the key of one message, which may be given to the host that restores it. */
export function messageKey(key: RecoveryKey, ephemeral: string, context: SealContext): string {
  return derive(privateKeyOf(key), ephemeral, [ephemeral, ...context]).toString("base64");
}

/** @throws AgentError NOT_AUTHORISED */
export function unseal({ tag, text }: SealedData, key: string): string {
  try {
    const decipher = createDecipheriv("aes-256-gcm", Buffer.from(key, "base64"), nonce, { authTagLength: 16 });
    decipher.setAuthTag(Buffer.from(tag, "base64"));
    return Buffer.concat([decipher.update(text, "base64"), decipher.final()]).toString();
  } catch (cause) {
    throw new AgentError("NOT_AUTHORISED", "the recovery key does not open the backup, or that is damaged", { cause });
  }
}

function privateKeyOf({ publicKey: x, privateKey: d }: RecoveryKey): KeyObject {
  return createPrivateKey({ format: "jwk", key: { kty: "OKP", crv: "X25519", x, d } });
}

function derive(privateKey: KeyObject, x: string, context: readonly string[]): Buffer {
  const publicKey = createPublicKey({ format: "jwk", key: { kty: "OKP", crv: "X25519", x } });
  const secret = diffieHellman({ privateKey, publicKey });
  return Buffer.from(hkdfSync("sha256", secret, "berth-backup-1", JSON.stringify(context), 32));
}
