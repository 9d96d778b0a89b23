/**
 * A backup omits the protocol's store, because restoring outdated votes and claims could cause split brain. A restored
 * host starts with an empty store and a new disk ID, as after the loss of its disk. Its saved records and stops are
 * only set down here; the agent uses them if the whole fleet turns out to be rebuilt.
 *
 * The guests and the configuration are further entries of `files`, so that earlier releases can restore a new backup.
 */

import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import type { StopOrder } from "@berth/claims";
import { operands } from "@berth/model";
import { hostKeyFile } from "@berth/p2p/identity/host-key";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { fleetSettingsPath } from "@berth/runtime/config/fleet-settings";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { createPrivateFile } from "@berth/runtime/state/private-file";
import { readBytes } from "@berth/runtime/state/read-file";
import { z } from "zod";
import { openRecordStore } from "../store/open-record-store.ts";
import { auditFile } from "./audit-trail.ts";
import { fleetPaths, lockFleetFiles, readJson, writeJson } from "./fleet-files.ts";
import { openFleetHome, recordVoter, refuseSecondFleet } from "./fleet-home.ts";
import { fleetKeyFile, recoveryKeyFile } from "./fleet-key.ts";
import { keyCopiesPath } from "./key-copies.ts";
import { passphraseRemedy } from "./key-export.ts";
import { pushedPolicyPath } from "./pushed-policy-path.ts";
import { guestsToSave, savedGuestsFile } from "./rebuild-files.ts";
import {
  configurationSchema,
  restoreConfiguration,
  saveConfiguration,
  standardConfigFile,
} from "./saved-configuration.ts";
import { openSealed, type Passphrase, sealBytes, sealedSchema } from "./sealed-bytes.ts";
import { revokeAllTokens } from "./token-store.ts";

const backupSchema = z.object({
  format: z.literal("berth-host-backup"),
  version: z.literal(1),
  fleet: z.string(),
  host: z.string(),
  at: z.string(),
  files: z.record(z.string(), z.string()).exactOptional(),
  sealed: sealedSchema.exactOptional(),
});

/** Names the backup while it is being restored. */
const restoreFile = "restore.json";
const restoreSchema = z.object({ version: z.literal(1), fleet: z.string(), host: z.string(), at: z.string() });

const moveAway = "move the state directory away, and restore into an empty one";
const configurationEntry = "saved-configuration.json";
/** The directory, in the state directory, for saved configuration files that a restore does not install. */
const unusedConfiguration = "saved-configuration";

export interface HostBackup {
  readonly fleet: string;
  readonly host: string;
  /** Time of the backup (RFC 3339). */
  readonly at: string;
}

/** The contents of the saved files in base64, by their names. */
export interface HostFiles extends HostBackup {
  readonly files: Readonly<Record<string, string>>;
}

export interface BackupInit {
  /** Path of the backup, which must not exist yet. */
  readonly file: string;
  readonly nowMs: number;
  /** Encrypts the backup. @default none: only the file's mode protects the keys */
  readonly passphrase?: string | undefined;
  /** @default /etc/berth/config.yaml */
  readonly configFile?: string | undefined;
  /** Whether a pushed policy replaces the host's own files. */
  readonly followsPush: boolean;
  /** The stop orders that the agent knows. @default those in the store, unless an agent has it open */
  readonly stops?: readonly StopOrder[] | undefined;
}

export interface WrittenBackup extends HostBackup {
  readonly hasStops: boolean;
  /** The configuration files that are unreadable, too large or not regular. */
  readonly skipped: readonly string[];
}

export interface RestoreInit {
  readonly file: string;
  passphrase(): Promise<Passphrase>;
  /** Reads the backup if `file` is a backup directory. */
  read?(): Promise<HostFiles>;
  /** Reads the state directory from the configuration, which the restore may change. */
  stateDir(): Promise<string>;
  /** Null installs no configuration. @default /etc/berth/config.yaml */
  readonly configFile?: string | null | undefined;
}

export interface RestoredBackup extends HostBackup {
  readonly stateDir: string;
  /** False for a backup of a release up to 0.4.0, which has no records, stops or configuration. */
  readonly hasGuests: boolean;
  /** The paths of the saved configuration files that were not installed. */
  readonly setAside: readonly string[];
}

/** The agent may be running. @throws AgentError FLEET_ABSENT, FLEET_INVALID */
export async function collectHostFiles(
  stateDir: string,
  init: Omit<BackupInit, "file" | "passphrase">,
): Promise<WrittenBackup & HostFiles> {
  const { nowMs, configFile = standardConfigFile } = init;
  const lock = await lockFleetFiles(stateDir);
  try {
    const { fleet, self: host } = openFleetHome(stateDir);
    const files = Object.fromEntries(backupFilesOf(stateDir).map((name) => [name, read(join(stateDir, name))]));
    const guests = guestsToSave(stateDir, init.stops ?? (await storedStops(stateDir)), nowMs);
    const { skipped, ...configuration } = saveConfiguration(configFile, init.followsPush);
    files[savedGuestsFile] = encoded(guests);
    files[configurationEntry] = encoded({ version: 1, files: configuration.files });
    return { fleet, host, at: new Date(nowMs).toISOString(), files, hasStops: guests.stops !== undefined, skipped };
  } finally {
    lock.release();
  }
}

/** Writes a backup. The agent may be running. @throws AgentError FLEET_ABSENT, FLEET_INVALID, OPERATION_FAILED */
export async function backUpHost(stateDir: string, init: BackupInit): Promise<WrittenBackup> {
  const { file, passphrase } = init;
  try {
    const { files, ...written } = await collectHostFiles(stateDir, init);
    const { fleet, host, at } = written;
    const head = { format: "berth-host-backup", version: 1, fleet, host, at } as const;
    const secret =
      passphrase === undefined
        ? { files }
        : { sealed: await sealBytes(Buffer.from(JSON.stringify(files)), [fleet, host, at], passphrase) };
    createPrivateFile(file, `${JSON.stringify({ ...head, ...secret })}\n`, passphraseRemedy(passphrase));
    return written;
  } catch (error) {
    if (error instanceof AgentError) throw error;
    throw new AgentError("OPERATION_FAILED", `${file} cannot be written: ${reasonOf(error)}`, {
      cause: error,
      remedy: "specify a new file in an existing directory",
    });
  }
}

/**
 * Restores a backup on this machine, with an empty store and all tokens revoked. An interrupted restore is completed by
 * repeating it.
 *
 * @throws AgentError FLEET_EXISTS if the host is in a fleet; FLEET_INVALID for an invalid backup, or an unencrypted one
 * that other users can read; NOT_AUTHORISED
 */
export async function restoreHost(init: RestoreInit): Promise<RestoredBackup> {
  const { file, passphrase, configFile = standardConfigFile } = init;
  const configured = await init.stateDir();
  refuseSecondFleet(configured);
  const { fleet, host, at, ...saved } = await (init.read?.() ?? readBackup(file, passphrase));
  const { files, configuration } = separated(file, saved.files);
  refuseOtherState(configured, { fleet, host, at });
  const unused = configFile === null ? configuration : await restoreConfiguration(configuration, configFile);
  const stateDir = await init.stateDir();
  const asidePath = (name: string) => join(stateDir, unusedConfiguration, name);
  const paths = fleetPaths(stateDir);
  mkdirSync(stateDir, { recursive: true, mode: 0o700 });
  const lock = await lockFleetFiles(stateDir);
  try {
    refuseSecondFleet(stateDir);
    await beginRestore(stateDir, { fleet, host, at });
    await recordVoter(stateDir, {});
    // Write `fleet.json` last, so that a crash before that point does not leave a partly restored member.
    const home = paths.fleet.slice(stateDir.length + 1);
    const { [home]: membership, ...others }: Record<string, string> = files;
    others[savedGuestsFile] ??= encoded({ version: 1, promised: [], records: [] });
    for (const { name, base64 } of unused) write(asidePath(name), base64);
    for (const [name, text] of Object.entries(others)) write(join(stateDir, name), text);
    revokeAllTokens(stateDir, Date.now());
    if (membership !== undefined) write(paths.fleet, membership);
    openFleetHome(stateDir);
    rmSync(join(stateDir, restoreFile));
    const setAside = unused.map(({ name }) => asidePath(name));
    return { fleet, host, at, stateDir, hasGuests: savedGuestsFile in files, setAside };
  } finally {
    lock.release();
  }
}

/**
 * Notes the backup, and discards the store of an interrupted attempt. That store is not reused, because it could be an
 * old copy of one that has voted since.
 */
async function beginRestore(stateDir: string, backup: HostBackup): Promise<void> {
  const [path, { store }] = [join(stateDir, restoreFile), fleetPaths(stateDir)];
  const begun = refuseOtherState(stateDir, backup);
  const discarded = `${store}.discarded`;
  if (existsSync(store)) {
    if (!(await isUnused(store))) throw ownState(store);
    // The rename is atomic, so that a further crash leaves no damaged store.
    renameSync(store, discarded);
  }
  if (begun === undefined) writeJson(path, { version: 1, ...backup });
  else rmSync(discarded, { recursive: true, force: true });
}

/** Returns the interrupted restore of this backup, if there is one. */
function refuseOtherState(stateDir: string, backup: HostBackup): HostBackup | undefined {
  const [path, { store }] = [join(stateDir, restoreFile), fleetPaths(stateDir)];
  const begun = readJson(path, restoreSchema, moveAway);
  if (begun !== undefined && (begun.fleet !== backup.fleet || begun.host !== backup.host || begun.at !== backup.at)) {
    throw new AgentError("FLEET_EXISTS", `${stateDir} contains an interrupted restore of ${begun.host}`, {
      remedy: `repeat it with the backup of ${begun.at}, or ${moveAway}`,
    });
  }
  if (begun === undefined && existsSync(store)) throw ownState(store);
  return begun;
}

function ownState(store: string): AgentError {
  return new AgentError("FLEET_EXISTS", `${store} already exists: this host has its own state`, { remedy: moveAway });
}

async function isUnused(path: string): Promise<boolean> {
  const store = await openRecordStore(path);
  try {
    return store.load().every(({ kind }) => kind === "voter-disk");
  } finally {
    await store.close();
  }
}

async function storedStops(stateDir: string): Promise<readonly StopOrder[] | undefined> {
  const path = fleetPaths(stateDir).store;
  const store = existsSync(path) ? await openRecordStore(path, { waitMs: 0 }).catch(() => undefined) : undefined;
  try {
    return store?.load().flatMap((each) => (each.kind === "stops" ? [...each.value, ...(each.olderLifts ?? [])] : []));
  } finally {
    await store?.close();
  }
}

function backupFilesOf(stateDir: string): readonly string[] {
  const { fleet, members, tokens, networkKey, removalNotices } = fleetPaths(stateDir);
  const named = [
    fleet,
    members,
    tokens,
    networkKey,
    removalNotices,
    keyCopiesPath(stateDir),
    fleetSettingsPath(stateDir),
  ];
  const kept = [hostKeyFile, fleetKeyFile, recoveryKeyFile, auditFile].map((name) => join(stateDir, name));
  const policy = join(pushedPolicyPath(stateDir), "documents");
  const pushed = existsSync(policy) ? readdirSync(policy).map((name) => join(policy, name)) : [];
  return [...named, ...kept, ...pushed].filter(existsSync).map((path) => path.slice(stateDir.length + 1));
}

async function readBackup(file: string, passphrase: () => Promise<Passphrase>): Promise<HostFiles> {
  const found = readJson(file, backupSchema, "use a file written by `berth fleet backup`", { allowPipe: true });
  if (found === undefined) throw new AgentError("NOT_FOUND", `${file} does not exist`);
  const { fleet, host, at, sealed } = found;
  if (sealed === undefined && (statSync(file).mode & 0o077) !== 0) {
    throw new AgentError("FLEET_INVALID", `${file} is readable by other users, and contains the keys of ${host}`, {
      remedy: `run chmod 0600 ${operands(file)} if no other user has read it; otherwise replace the host's key (\`berth keys rotate --host-key\`)`,
    });
  }
  const text =
    sealed === undefined ? found.files : unsealed(await openSealed(sealed, [fleet, host, at], await passphrase()));
  return { fleet, host, at, files: text ?? {} };
}

function separated(file: string, entries: HostFiles["files"]) {
  const { [configurationEntry]: saved, ...files } = entries;
  const wrong = Object.keys(files).find((name) => name.startsWith("/") || name.split("/").includes(".."));
  if (wrong !== undefined)
    throw new AgentError("FLEET_INVALID", `${file} is not a valid backup: it would write ${wrong}`);
  return { files, configuration: saved === undefined ? [] : configurationIn(file, saved) };
}

function configurationIn(file: string, entry: string) {
  try {
    return configurationSchema.parse(JSON.parse(Buffer.from(entry, "base64").toString())).files;
  } catch {
    throw new AgentError("FLEET_INVALID", `${file} is not a valid backup: its configuration cannot be read`);
  }
}

function encoded(content: unknown): string {
  return Buffer.from(JSON.stringify(content)).toString("base64");
}

function unsealed(bytes: Uint8Array): Record<string, string> {
  return z.record(z.string(), z.string()).parse(JSON.parse(Buffer.from(bytes).toString()));
}

function read(path: string): string {
  return readBytes(path, "state").toString("base64");
}

function write(path: string, text: string): void {
  // A leftover draft would keep its own mode.
  rmSync(`${path}.new`, { force: true });
  writeFileAtomically(path, Buffer.from(text, "base64"), { sync: "file" });
}
