/** Reads and replaces a guest's UEFI variables and TPM state for backups, also on shared storage, which may hang. */
import { basename, dirname } from "node:path";
import { promisify } from "node:util";
import { gunzip } from "node:zlib";
import type { FirmwareLocation } from "@berth/domain-xml";
import type { FoundDisk } from "@berth/records/disks";
import { AgentError } from "@berth/runtime/agent-error";
import { runTool } from "@berth/storage";
import { installFirmware, setFirmwareAside, transientTpmFile } from "../../storage/records/firmware-state.ts";

type Files = Readonly<Record<string, string>>;

const timeoutMs = 60_000;

export async function readFirmwareFiles({ path, isDirectory }: FirmwareLocation, signal: AbortSignal): Promise<Files> {
  const listed = isDirectory ? (await runTool(["ls", "-A", path], { signal, timeoutMs })).split("\n") : undefined;
  const paths = listed?.flatMap((name) => (name === "" || transientTpmFile.test(name) ? [] : `${path}/${name}`));
  const files: Record<string, string> = {};
  for (const file of paths ?? [path]) {
    const text = await runTool(["sh", "-c", 'gzip -nc -- "$1" | base64 -w0', "sh", file], { signal, timeoutMs });
    // The pipe hides a failure of gzip, whose output is then incomplete.
    await promisify(gunzip)(Buffer.from(text, "base64")).catch((cause: unknown) => {
      throw new AgentError("OPERATION_FAILED", `${file} cannot be read`, { cause });
    });
    files[basename(file)] = text;
  }
  return files;
}

/**
 * It can be repeated. Without `files`, the guest will create its state anew.
 * @returns the path at which the previous state is kept
 */
export async function replaceFirmwareFiles(
  location: FirmwareLocation,
  { shared, status }: FoundDisk,
  files: Files | undefined,
  jobId: string,
): Promise<string | undefined> {
  const { path, isDirectory } = location;
  if (!shared) {
    const kept = status.is === "missing" ? undefined : await setFirmwareAside(path);
    if (files !== undefined) await installFirmware({ ...location, shared, ids: [], files });
    return kept;
  }
  const kept = keptSharedPath(path, jobId);
  // Another host may have begun this step, and what it has installed must not replace the former state.
  const setAside = 'if [ -e "$2" ]; then rm -rf "$1"; echo kept; elif [ -e "$1" ]; then mv -T "$1" "$2"; echo kept; fi';
  const isKept = (await runTool(["sh", "-ec", setAside, "sh", path, kept], { timeoutMs })) !== "";
  for (const [name, input] of Object.entries(files ?? {})) {
    const file = isDirectory ? `${path}/${name}` : path;
    const script = 'umask 066; mkdir -p "$2"; base64 -d | gunzip >"$1"; sync "$1" "$2"';
    await runTool(["sh", "-ec", script, "sh", file, dirname(file)], { input, timeoutMs });
  }
  return isKept ? kept : undefined;
}

export const keptSharedPath = (path: string, jobId: string) => `${path}.former-${jobId.slice(0, 8)}`;
