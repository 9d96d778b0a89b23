/** Reads the host key without loading libp2p, which the standby has neither the time nor the memory for. */
import type { KeyObject } from "node:crypto";
import { join } from "node:path";
import { privateKeyOf } from "./ed25519.ts";
import { type KeyFileKind, readKeyFile } from "./key-file.ts";

export const hostKeyFile = "host.key";
export const hostKeyKind: KeyFileKind = {
  header: "berth-host-key-1",
  noun: "host key",
  remedy: "restore it from a backup, or move it away and let this host join the fleet again under a new identity",
};

/** @throws AgentError STATE_FILE_CORRUPT */
export function readHostSigner(stateDir: string): KeyObject | undefined {
  const raw = readKeyFile(join(stateDir, hostKeyFile), hostKeyKind);
  return raw && privateKeyOf(raw);
}
