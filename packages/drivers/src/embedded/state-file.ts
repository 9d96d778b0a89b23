import { createHash } from "node:crypto";
import { type BigIntStats, statSync } from "node:fs";
import { AgentError } from "@berth/runtime/agent-error";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { readUtf8 } from "@berth/runtime/state/read-file";
import {
  type EmbeddedDomain,
  type EmbeddedNetwork,
  type EmbeddedState,
  type EmbeddedVolume,
  emptyState,
} from "./embedded-state.ts";

/**
 * The state file: a header line with the format and a checksum, followed by the state as JSON. A damaged file is
 * rejected, because treating it as empty would make all its guests look absent and start them again.
 */
const format = "berth-embedded-1";

/** Identifies one version of the state file. Equal stamps mean that no process has written the file in between. */
export type FileStamp = string;

/** Returns an empty state if there is no file. @throws AgentError STATE_FILE_CORRUPT */
export function readStateFile(path: string): { state: EmbeddedState; stamp: FileStamp } {
  const stamp = stampOf(path);
  if (stamp === "") return { state: emptyState(), stamp };
  return { state: parseState(path, readUtf8(path, "state")), stamp };
}

/** Replaces the file's content. The caller holds the lock. */
export function writeStateFile(path: string, state: EmbeddedState): FileStamp {
  const body = JSON.stringify({
    domains: [...state.domains.values()],
    networks: [...state.networks.values()],
    volumes: [...state.volumes.values()],
  });
  writeFileAtomically(path, `${format} ${checksum(body)}\n${body}\n`);
  return stampOf(path);
}

/** Returns the file's current stamp, or an empty string if the file does not exist. */
export function stampOf(path: string): FileStamp {
  const status: BigIntStats | undefined = statSync(path, { bigint: true, throwIfNoEntry: false });
  return status === undefined ? "" : `${status.ino} ${status.mtimeNs} ${status.size}`;
}

function parseState(path: string, text: string): EmbeddedState {
  const end = text.indexOf("\n");
  const [found, storedChecksum] = text.slice(0, end).split(" ");
  const body = text.slice(end + 1, -1);
  if (found !== format || storedChecksum !== checksum(body)) {
    const what = found === format ? "its checksum does not match" : `it does not begin with ${format}`;
    throw new AgentError("STATE_FILE_CORRUPT", `${path} is not what the embedded hypervisor wrote: ${what}`, {
      remedy: "restore the file, or move it away to begin with no guests",
    });
  }
  // The checksum shows that `writeStateFile` wrote this JSON, so its shape needs no validation.
  const content = JSON.parse(body) as {
    domains: EmbeddedDomain[];
    networks: EmbeddedNetwork[];
    volumes: EmbeddedVolume[];
  };
  return {
    domains: new Map(content.domains.map((domain) => [domain.name, domain])),
    networks: new Map(content.networks.map((network) => [network.name, network])),
    volumes: new Map(content.volumes.map((volume) => [volume.path, volume])),
  };
}

function checksum(body: string): string {
  return createHash("sha256").update(body).digest("hex");
}
