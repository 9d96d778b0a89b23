import { createHash, type KeyObject, sign, verify } from "node:crypto";
import { join } from "node:path";
import { createRawKey, privateKeyOf, publicKeyOf } from "@berth/p2p/identity/ed25519";
import {
  createKeyFile,
  type KeyFileKind,
  readKeyFile,
  removeKeyFile,
  replaceKeyFile,
} from "@berth/p2p/identity/key-file";
import { AgentError } from "@berth/runtime/agent-error";

export interface FleetKey {
  /** The 32-byte public key, in base64. */
  readonly publicKey: string;
  readonly signer: KeyObject;
}

export const fleetKeyFile = "fleet.key";
/** Only a signer that has set up backups has it. */
export const recoveryKeyFile = "recovery.key";
const kind: KeyFileKind = {
  header: "berth-fleet-key-1",
  noun: "fleet key",
  remedy: "restore it with `berth fleet key import FILE`; without it no host can join or be removed",
};

/** Undefined if this host does not have the key. @throws AgentError STATE_FILE_CORRUPT */
export function loadFleetKey(stateDir: string): FleetKey | undefined {
  const raw = readKeyFile(join(stateDir, fleetKeyFile), kind);
  return raw === undefined ? undefined : toFleetKey(raw);
}

/** @throws AgentError FLEET_EXISTS if the key file exists */
export function createFleetKey(stateDir: string): FleetKey {
  const path = join(stateDir, fleetKeyFile);
  if (readKeyFile(path, kind) !== undefined) {
    throw new AgentError("FLEET_EXISTS", `${path} already exists: this host has the key of a fleet`, {
      remedy: "move it away if no fleet uses it: an interrupted `berth fleet init` leaves one behind",
    });
  }
  const raw = createRawKey();
  createKeyFile(path, kind, raw);
  return toFleetKey(raw);
}

/** @throws AgentError STATE_FILE_CORRUPT */
export function readRawFleetKey(stateDir: string): Uint8Array | undefined {
  return readKeyFile(join(stateDir, fleetKeyFile), kind);
}

export function installFleetKey(stateDir: string, raw: Uint8Array): void {
  replaceKeyFile(join(stateDir, fleetKeyFile), kind, raw);
}

/** @throws AgentError STATE_FILE_CORRUPT */
export function readCopiedKeyFile(path: string): Uint8Array | undefined {
  return readKeyFile(path, kind);
}

/** The next key of a rotation. It is stored beside the current key until the member list that names it is on disk. */
export interface NextFleetKey extends FleetKey {
  install(): void;
}

/** Creates the next key, or reuses the one left by an interrupted rotation. */
export function prepareNextFleetKey(stateDir: string): NextFleetKey {
  const path = nextPath(stateDir);
  createKeyFile(path, kind, createRawKey());
  const raw = readKeyFile(path, kind) as Uint8Array;
  return { ...toFleetKey(raw), install: () => installNext(stateDir, raw) };
}

/** Completes a rotation that was interrupted after the member list was saved but before the next key was installed. */
export function completeKeyRotation(stateDir: string, fleetKey: string): void {
  const raw = readKeyFile(nextPath(stateDir), kind);
  if (raw !== undefined && toFleetKey(raw).publicKey === fleetKey) installNext(stateDir, raw);
}

/** Returns the hexadecimal SHA-256 of a public key, which tokens carry and operators compare. */
export function fleetKeyHash(publicKey: string): string {
  return createHash("sha256").update(Buffer.from(publicKey, "base64")).digest("hex");
}

/** Returns the string's signature in base64. */
export function signText(text: string, key: { readonly signer: KeyObject }): string {
  return sign(null, Buffer.from(text), key.signer).toString("base64");
}

/** Returns false for a malformed key or signature. */
export function isSignedBy(text: string, signature: string, publicKey: string): boolean {
  const [key, bytes] = [Buffer.from(publicKey, "base64"), Buffer.from(signature, "base64")];
  if (key.length !== 32 || bytes.length !== 64) return false;
  return verify(null, Buffer.from(text), publicKeyOf(key), bytes);
}

function nextPath(stateDir: string): string {
  return join(stateDir, `${fleetKeyFile}.next`);
}

function installNext(stateDir: string, raw: Uint8Array): void {
  replaceKeyFile(join(stateDir, fleetKeyFile), kind, raw);
  removeKeyFile(nextPath(stateDir));
}

export function toFleetKey(raw: Uint8Array): FleetKey {
  return { publicKey: Buffer.from(raw.subarray(32)).toString("base64"), signer: privateKeyOf(raw) };
}
