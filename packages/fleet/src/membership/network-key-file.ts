import { createHash } from "node:crypto";
import { existsSync, writeFileSync } from "node:fs";
import { createNetworkKey, loadNetworkKey } from "@berth/p2p/identity/network-key";
import { AgentError } from "@berth/runtime/agent-error";
import { readBytes } from "@berth/runtime/state/read-file";
import { decodeSecret } from "@berth/runtime/state/stored-text";
import { fleetPaths } from "./fleet-files.ts";

function readNetworkKeyText(stateDir: string): string | undefined {
  const path = fleetPaths(stateDir).networkKey;
  if (!existsSync(path)) return undefined;
  loadNetworkKey(path);
  return decodeSecret(readBytes(path, "secret"));
}

/** Every joining host receives this key. @throws AgentError FLEET_EXISTS if the file exists */
export function createNetworkKeyFile(stateDir: string): void {
  const path = fleetPaths(stateDir).networkKey;
  if (existsSync(path)) {
    throw new AgentError("FLEET_EXISTS", `${path} already exists`, {
      remedy: "move it away: it belongs to another fleet",
    });
  }
  writeFileSync(path, createNetworkKey(), { mode: 0o600, flag: "wx", flush: true });
}

/** Returns the hexadecimal SHA-256 of the key, for comparison between hosts. */
export function networkKeyHash(stateDir: string): string | undefined {
  const text = readNetworkKeyText(stateDir);
  return text === undefined ? undefined : createHash("sha256").update(text.trimEnd()).digest("hex");
}
