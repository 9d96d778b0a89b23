import { existsSync } from "node:fs";
import { join } from "node:path";
import type { MemberDocument } from "@berth/p2p/member-document";
import { type FleetFile, fleetFileSchema, memberDocumentSchema } from "@berth/p2p/schemas/fleet-schema";
import { AgentError } from "@berth/runtime/agent-error";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { acquireFileLock, type FileLock } from "@berth/runtime/state/file-lock";
import { type ReadOptions, readBytes, readFailure } from "@berth/runtime/state/read-file";
import { decodeSecret } from "@berth/runtime/state/stored-text";
import type { ZodType } from "zod";

export function fleetPaths(stateDir: string): {
  readonly fleet: string;
  readonly members: string;
  readonly tokens: string;
  readonly networkKey: string;
  readonly store: string;
  readonly storedOrders: string;
  /** File of removed hosts that must still be notified. */
  readonly removalNotices: string;
} {
  return {
    fleet: join(stateDir, "fleet.json"),
    members: join(stateDir, "members.json"),
    tokens: join(stateDir, "tokens.json"),
    networkKey: join(stateDir, "network.key"),
    store: join(stateDir, "store"),
    storedOrders: join(stateDir, "stored-orders.json"),
    removalNotices: join(stateDir, "farewells.json"),
  };
}

export function hasFleet(stateDir: string): boolean {
  return existsSync(fleetPaths(stateDir).fleet);
}

/** @throws AgentError FLEET_ABSENT, FLEET_INVALID */
export function readFleetFile(stateDir: string): FleetFile {
  const path = fleetPaths(stateDir).fleet;
  const found = readJson(path, fleetFileSchema);
  if (found !== undefined) return found;
  throw new AgentError("FLEET_ABSENT", `this host is not in a fleet: ${path} does not exist`, {
    remedy: "create one with `berth fleet init`, or join one with `berth fleet join TOKEN`",
  });
}

/** Call this after writing all other files: the presence of `fleet.json` makes the host a member of the fleet. */
export function writeFleetFile(stateDir: string, file: FleetFile): void {
  writeJson(fleetPaths(stateDir).fleet, file);
}

/** Reads the member list without verifying it. @throws AgentError FLEET_INVALID */
export function readMemberFile(stateDir: string): MemberDocument | undefined {
  return readJson(fleetPaths(stateDir).members, memberDocumentSchema);
}

/** Writes the member list without verifying it; `saveMembers` does both. */
export function writeMemberFile(stateDir: string, document: MemberDocument): void {
  writeJson(fleetPaths(stateDir).members, document);
}

/** Serializes changes to this host's member list and tokens. @throws AgentError STATE_FILE_LOCKED */
export function lockFleetFiles(stateDir: string): Promise<FileLock> {
  return acquireFileLock(join(stateDir, "fleet.lock"));
}

/** Returns undefined if the file does not exist. @throws AgentError FLEET_INVALID */
export function readJson<T>(
  path: string,
  schema: ZodType<T>,
  remedy = `restore ${path} from a backup, or move it away and join the fleet again`,
  { allowPipe = false, repair }: Pick<ReadOptions, "allowPipe"> & { repair?(text: string): string } = {},
): T | undefined {
  let text: string;
  try {
    text = decodeSecret(readBytes(path, "state", { allowPipe }));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw new AgentError("FLEET_INVALID", `${path} cannot be read: ${readFailure(error)}`, { cause: error });
  }
  let value: unknown;
  try {
    value = JSON.parse(repair?.(text) ?? text);
  } catch {
    // The parser's message is omitted because it quotes the content, which may be a key.
    throw new AgentError("FLEET_INVALID", `${path} is not JSON`, { remedy });
  }
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  const issue = parsed.error.issues[0];
  const why = `${issue?.path.join(".") ?? ""}: ${issue?.message ?? "is invalid"}`;
  throw new AgentError("FLEET_INVALID", `${path} has unexpected contents: ${why}`, { remedy });
}

export function writeJson(path: string, value: unknown): void {
  writeFileAtomically(path, `${JSON.stringify(value, undefined, 2)}\n`);
}
