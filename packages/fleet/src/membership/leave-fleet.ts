import { existsSync, mkdirSync, renameSync } from "node:fs";
import { basename, join } from "node:path";
import { type Configuration, decodeRegister } from "@berth/claims";
import { ownedGuestsPath } from "@berth/dead-man/owned-guests";
import { AgentError } from "@berth/runtime/agent-error";
import { fleetSettingsPath } from "@berth/runtime/config/fleet-settings";
import { definitionsPath } from "../store/definitions-path.ts";
import { jobsPath } from "../store/jobs-path.ts";
import { openRecordStore } from "../store/open-record-store.ts";
import { promisedGuestsPath } from "../store/promised-guests-file.ts";
import { fleetPaths, lockFleetFiles } from "./fleet-files.ts";
import { openFleetHome } from "./fleet-home.ts";
import { fleetKeyFile } from "./fleet-key.ts";
import { rememberIncarnation } from "./former-incarnation.ts";
import { keyCopiesPath } from "./key-copies.ts";
import { pushedPolicyPath } from "./pushed-policy-path.ts";
import { rebuildFile, savedGuestsFile } from "./rebuild-files.ts";

export interface DiskView {
  readonly config: Configuration;
  readonly owned: readonly string[];
  /** The guests for which this voter has recorded a start. */
  readonly started: readonly string[];
  /** Absent if no agent has run. */
  readonly inc?: number | undefined;
}

/** @throws AgentError STORE_LOCKED while the agent runs, STORE_CORRUPT, FLEET_ABSENT, FLEET_INVALID */
export async function readDiskView(stateDir: string): Promise<DiskView> {
  const { founding } = openFleetHome(stateDir);
  const store = await openRecordStore(fleetPaths(stateDir).store, { waitMs: 0 });
  try {
    const records = store.load();
    const stored = records.find((record) => record.kind === "config")?.value;
    const owned = records.flatMap((record) => (record.kind === "owned" && record.value !== null ? [record.guest] : []));
    const started = records.flatMap((record) => {
      const value = record.kind === "voter-register" ? record.value?.value : undefined;
      return "guest" in record && value && decodeRegister(record.guest, value).run.version ? [record.guest] : [];
    });
    const inc = records.find((record) => record.kind === "identity")?.value.inc;
    return {
      config: stored !== undefined && stored.number >= founding.number ? stored : founding,
      owned,
      started,
      inc,
    };
  } finally {
    await store.close();
  }
}

/**
 * Moves all fleet state into a new subdirectory and returns its path. Nothing is deleted. The host key stays, since it
 * does not belong to the fleet.
 *
 * @throws AgentError STORE_LOCKED while the agent runs; FLEET_ABSENT
 */
export async function leaveFleet(stateDir: string, nowMs: number): Promise<string> {
  const lock = await lockFleetFiles(stateDir);
  try {
    const { fleet } = openFleetHome(stateDir);
    const { inc } = await readDiskView(stateDir);
    if (inc !== undefined) rememberIncarnation(stateDir, fleet, inc);
    const directory = join(stateDir, `left-${fleet}-${new Date(nowMs).toISOString().replaceAll(":", "")}`);
    if (existsSync(directory)) throw new AgentError("FLEET_EXISTS", `${directory} already exists`);
    mkdirSync(directory, { mode: 0o700 });
    const paths = fleetPaths(stateDir);
    // Move `fleet.json` first, so that after a crash the host has left the fleet even if other files remain.
    const parts = [
      paths.fleet,
      paths.members,
      paths.tokens,
      paths.networkKey,
      join(stateDir, fleetKeyFile),
      keyCopiesPath(stateDir),
      paths.removalNotices,
      pushedPolicyPath(stateDir),
      jobsPath(stateDir),
      fleetSettingsPath(stateDir),
      paths.storedOrders,
      join(stateDir, rebuildFile),
      join(stateDir, savedGuestsFile),
    ];
    // Without an agent, the hook would refuse to start the listed guests forever. The epochs of state records are
    // meaningless in another fleet.
    const known = [ownedGuestsPath(stateDir), promisedGuestsPath(stateDir), definitionsPath(stateDir)];
    for (const path of [...parts, paths.store, ...known]) {
      if (existsSync(path)) renameSync(path, join(directory, basename(path)));
    }
    return directory;
  } finally {
    lock.release();
  }
}
