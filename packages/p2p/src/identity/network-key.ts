import { randomBytes } from "node:crypto";
import { AgentError } from "@berth/runtime/agent-error";
import { readBytes, readFailure } from "@berth/runtime/state/read-file";
import { decodeSecret } from "@berth/runtime/state/stored-text";

const shape = /^\/key\/swarm\/psk\/1\.0\.0\/\n\/base16\/\n[0-9a-f]{64}\n?$/;

/** A host cannot start a handshake without this `/key/swarm/psk/1.0.0/` key. @throws AgentError CONFIG_INVALID */
export function loadNetworkKey(path: string): Uint8Array {
  let text: string;
  try {
    text = decodeSecret(readBytes(path, "secret"));
  } catch (error) {
    throw new AgentError("CONFIG_INVALID", `the private-network key ${path} cannot be read: ${readFailure(error)}`, {
      cause: error,
    });
  }
  if (!shape.test(text)) throw new AgentError("CONFIG_INVALID", `${path} is not a private-network key`);
  return Buffer.from(text.trimEnd());
}

export function createNetworkKey(): string {
  return `/key/swarm/psk/1.0.0/\n/base16/\n${randomBytes(32).toString("hex")}\n`;
}
