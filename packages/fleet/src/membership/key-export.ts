import { existsSync, statSync } from "node:fs";
import { operands } from "@berth/model";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { createPrivateFile } from "@berth/runtime/state/private-file";
import { readBytes, readFailure } from "@berth/runtime/state/read-file";
import { decodeSecret } from "@berth/runtime/state/stored-text";
import { z } from "zod";
import { lockFleetFiles, readJson } from "./fleet-files.ts";
import { openFleetHome } from "./fleet-home.ts";
import {
  type FleetKey,
  fleetKeyHash,
  installFleetKey,
  readCopiedKeyFile,
  readRawFleetKey,
  toFleetKey,
} from "./fleet-key.ts";
import { fleetKeyOf } from "./fleet-ledger.ts";
import { recordKeyCopy } from "./key-copies.ts";
import { openSealed, type Passphrase, sealBytes, sealedSchema } from "./sealed-bytes.ts";

const base64 = z.string().max(256);
const exportSchema = z.object({
  format: z.literal("berth-fleet-key-copy"),
  version: z.literal(1),
  fleet: z.string().max(64),
  fingerprint: z.string().max(128),
  key: base64.exactOptional(),
  sealed: sealedSchema.exactOptional(),
});
type KeyExport = z.infer<typeof exportSchema>;

export interface CopiedKey {
  readonly fleet: string;
  readonly self: string;
  readonly fingerprint: string;
}

export interface ExportInit {
  /** Path of the export, which must not exist yet. */
  readonly file: string;
  readonly nowMs: number;
  /** Encrypts the export. @default none: only the file's mode protects the key */
  readonly passphrase?: string | undefined;
}

/** Without a passphrase, only a file's mode protects a key. */
export function passphraseRemedy(passphrase: string | undefined): string | undefined {
  return passphrase === undefined ? "add --passphrase, or name a file on another file system" : undefined;
}

/**
 * @throws AgentError NOT_AUTHORISED without the key, OPERATION_FAILED on a failed write, and as `openFleetHome` does
 */
export async function exportFleetKey(stateDir: string, { file, nowMs, passphrase }: ExportInit): Promise<CopiedKey> {
  const { fleet, self, members } = openFleetHome(stateDir);
  fleetKeyOf(stateDir, members);
  const raw = readRawFleetKey(stateDir) as Uint8Array;
  const fingerprint = fingerprintOf(toFleetKey(raw));
  const head = { format: "berth-fleet-key-copy", version: 1, fleet, fingerprint } as const;
  const secret =
    passphrase === undefined
      ? { key: Buffer.from(raw).toString("base64") }
      : { sealed: await sealBytes(raw, [fleet, fingerprint], passphrase) };
  try {
    createPrivateFile(file, `${JSON.stringify({ ...head, ...secret }, undefined, 2)}\n`, passphraseRemedy(passphrase));
  } catch (error) {
    if (error instanceof AgentError) throw error;
    const remedy = "specify a new file in an existing directory";
    throw new AgentError("OPERATION_FAILED", `${file} cannot be written: ${reasonOf(error)}`, { cause: error, remedy });
  }
  recordKeyCopy(stateDir, { fleetKey: members.fleetKey, at: new Date(nowMs).toISOString(), where: file });
  return { fleet, self, fingerprint };
}

/**
 * Installs the fleet key on this host, from a file written by `exportFleetKey` or a plain copy of `fleet.key`.
 *
 * @param init.passphrase called only if the file is encrypted
 * @throws AgentError FLEET_INVALID for another fleet's key, an obsolete key or an invalid file; NOT_AUTHORISED for a
 * wrong passphrase
 */
export async function importFleetKey(
  stateDir: string,
  init: { readonly file: string; readonly nowMs: number; readonly passphrase: () => Promise<Passphrase> },
): Promise<CopiedKey> {
  const raw = await readCopy(init.file, init.passphrase);
  const key = toFleetKey(raw);
  const lock = await lockFleetFiles(stateDir);
  try {
    const { fleet, self, members } = openFleetHome(stateDir);
    if (key.publicKey !== members.fleetKey) throw wrongKey(key, members);
    installFleetKey(stateDir, raw);
    recordKeyCopy(stateDir, { fleetKey: key.publicKey, at: new Date(init.nowMs).toISOString(), where: "elsewhere" });
    return { fleet, self, fingerprint: fingerprintOf(key) };
  } finally {
    lock.release();
  }
}

function wrongKey(
  { publicKey }: FleetKey,
  { fleet, rotations }: { readonly fleet: string; readonly rotations: readonly { readonly from: string }[] },
): AgentError {
  return rotations.some(({ from }) => from === publicKey)
    ? new AgentError("FLEET_INVALID", `this key of fleet ${fleet} is obsolete: it was replaced by a rotation`, {
        remedy: "use a copy that was exported after the last `berth keys rotate`",
      })
    : new AgentError("FLEET_INVALID", `this is not the key of fleet ${fleet}, to which this host belongs`, {
        remedy: "`berth keys show` shows the fingerprint of the correct key",
      });
}

async function readCopy(file: string, passphrase: () => Promise<Passphrase>): Promise<Uint8Array> {
  if (!existsSync(file)) throw new AgentError("NOT_FOUND", `${file} does not exist`);
  if (!isJson(file)) return readCopiedKeyFile(file) as Uint8Array;
  const found = readJson(file, exportSchema, "use a file written by `berth fleet key export`") as KeyExport;
  if (found.sealed !== undefined) {
    return await openSealed(found.sealed, [found.fleet, found.fingerprint], await passphrase());
  }
  if ((statSync(file).mode & 0o077) !== 0) {
    const message = `${file} is readable by other users: the fleet key may be compromised`;
    throw new AgentError("FLEET_INVALID", message, {
      remedy: `run chmod 0600 ${operands(file)} if no other user has read it; otherwise run \`berth keys rotate\` on the host with the key`,
    });
  }
  const raw = Buffer.from(found.key ?? "", "base64");
  if (raw.length === 64) return raw;
  throw new AgentError("FLEET_INVALID", `${file} does not contain a complete key`, {
    remedy: "export it again on the host with the key",
  });
}

function isJson(file: string): boolean {
  try {
    return decodeSecret(readBytes(file, "secret")).trimStart().startsWith("{");
  } catch (error) {
    throw new AgentError("OPERATION_FAILED", `${file} cannot be read: ${readFailure(error)}`, { cause: error });
  }
}

function fingerprintOf({ publicKey }: FleetKey): string {
  return `sha256:${fleetKeyHash(publicKey)}`;
}
