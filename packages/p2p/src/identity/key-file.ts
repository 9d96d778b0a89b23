import { createHash } from "node:crypto";
import { linkSync, mkdirSync, rmSync, type Stats, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { operands } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import { syncDirectory, writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { FileRefused, readBytes, readFailure } from "@berth/runtime/state/read-file";
import { decodeSecret } from "@berth/runtime/state/stored-text";

export interface KeyFileKind {
  /** First field of the file, such as `berth-host-key-1`. */
  readonly header: string;
  readonly noun: string;
  readonly remedy: string;
}

/** Length of a raw Ed25519 key: the seed followed by the public key, 32 bytes each. */
const rawBytes = 64;

/** Undefined if there is no file. @throws AgentError STATE_FILE_CORRUPT if it is corrupt or readable by others */
export function readKeyFile(path: string, kind: KeyFileKind): Uint8Array | undefined {
  const text = readPrivateFile(path, kind);
  if (text === undefined) return undefined;
  const [head, body, storedChecksum, ...rest] = text.trimEnd().split(" ");
  const raw = Buffer.from(body ?? "", "base64");
  if (head !== kind.header || rest.length > 0 || raw.length !== rawBytes || storedChecksum !== checksum(raw)) {
    throw new AgentError("STATE_FILE_CORRUPT", `${path} is not a complete ${kind.noun}`, { remedy: kind.remedy });
  }
  return raw;
}

/** Creates a key file atomically. An existing key is left in place. */
export function createKeyFile(path: string, kind: KeyFileKind, raw: Uint8Array): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  const draft = draftOf(path);
  writeFileSync(draft, keyLine(kind, raw), { mode: 0o600, flush: true });
  try {
    linkSync(draft, path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
  } finally {
    rmSync(draft, { force: true });
  }
  syncDirectory(dirname(path));
}

export function replaceKeyFile(path: string, kind: KeyFileKind, raw: Uint8Array): void {
  writeFileAtomically(path, keyLine(kind, raw), { draft: draftOf(path) });
}

export function removeKeyFile(path: string): void {
  rmSync(path, { force: true });
  syncDirectory(dirname(path));
}

function draftOf(path: string): string {
  return `${path}.${process.pid}.new`;
}

function keyLine({ header }: KeyFileKind, raw: Uint8Array): string {
  return `${header} ${Buffer.from(raw).toString("base64")} ${checksum(raw)}\n`;
}

function readPrivateFile(path: string, { noun }: KeyFileKind): string | undefined {
  const inspect = (status: Stats) => {
    const mode = status.mode & 0o777;
    if ((mode & 0o077) !== 0) {
      const text = mode.toString(8).padStart(4, "0");
      const message = `${path} has mode ${text}: others may have read this private ${noun}`;
      throw new AgentError("STATE_FILE_CORRUPT", message, {
        remedy: `run chmod 0600 ${operands(path)} if no other user has read it`,
      });
    }
  };
  try {
    return decodeSecret(readBytes(path, "secret", { inspect }));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    if (error instanceof AgentError && !(error instanceof FileRefused)) throw error;
    const code = (error as NodeJS.ErrnoException).code === "EACCES" ? "STATE_FILE_UNAVAILABLE" : "STATE_FILE_CORRUPT";
    throw new AgentError(code, `${path} cannot be read: ${readFailure(error)}`, { cause: error });
  }
}

function checksum(raw: Uint8Array): string {
  return createHash("sha256").update(raw).digest("hex").slice(0, 16);
}
