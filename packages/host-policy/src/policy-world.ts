import { statSync } from "node:fs";
import type { FileRead, PolicyWorld } from "@berth/policy";
import { type DecodedText, decodeAs, decodeText } from "@berth/runtime/process/decoded-text";
import { declaredCodePage } from "@berth/runtime/process/xml-encoding";
import { readBytes, readFailure } from "@berth/runtime/state/read-file";
import { readTextOrUndefined } from "@berth/runtime/state/read-text";
import { decodeStoredText } from "@berth/runtime/state/stored-text";
import { parseHostsFile } from "./host-facts/hosts-file.ts";
import { createCommandRunner } from "./policy-commands.ts";
import { digest, directoryNames, fileDetails, fileStatus, freeKibibytes } from "./policy-files.ts";
import { createServerQuery } from "./policy-servers.ts";
import { parseYaml } from "./policy-yaml.ts";
import { isUnpackedFile } from "./rollout/unpacked-paths.ts";

/** @param pipes paths that may be pipes, such as /dev/stdin; reading them blocks until input arrives */
export function createPolicyWorld(
  env: Readonly<Record<string, string | undefined>> = process.env,
  pipes: readonly string[] = [],
): PolicyWorld {
  const piped = new Map<string, FileRead>();
  return {
    readFile: (path) => {
      if (!pipes.includes(path) || !isPipe(path)) return readPolicyFile(path);
      // A pipe can be read only once, and a policy may be evaluated twice.
      const read = piped.get(path) ?? readPolicyFile(path, true);
      piped.set(path, read);
      return read;
    },
    fileStatus,
    resolveHost: (name) => knownHosts().find(({ names }) => names.includes(name))?.address,
    hostOfAddress: (address) => knownHosts().find((host) => host.address === address)?.names[0],
    environmentVariable: (name) => env[name],
    runCommand: createCommandRunner(),
    askServers: createServerQuery(),
    fileDetails,
    folderNames: directoryNames,
    freeKibibytes,
    digest,
    parseYaml,
    secondsAheadOfGmt: (epochSeconds) => new Date(epochSeconds * 1000).getTimezoneOffset() * -60,
  };
}

function knownHosts(): ReturnType<typeof parseHostsFile> {
  return parseHostsFile(readTextOrUndefined("/etc/hosts") ?? "");
}

function isPipe(path: string): boolean {
  const status = statSync(path, { throwIfNoEntry: false });
  return status?.isFIFO() === true || status?.isSocket() === true;
}

function decodeFile(path: string, bytes: Buffer): DecodedText {
  if (isUnpackedFile(path)) return decodeStoredText(bytes);
  const codePage = declaredCodePage(bytes);
  return codePage === undefined ? decodeText(bytes) : decodeAs(bytes, codePage);
}

function readPolicyFile(path: string, allowPipe = false): FileRead {
  try {
    const bytes = readBytes(path, "policy", { allowPipe });
    const decoded = decodeFile(path, bytes);
    if (!decoded.ok) return { ...decoded, garbled: bytes.toString() };
    return decoded.encoding === "UTF-8" ? { ok: true, text: decoded.text } : decoded;
  } catch (error) {
    return { ok: false, error: readFailure(error) };
  }
}
