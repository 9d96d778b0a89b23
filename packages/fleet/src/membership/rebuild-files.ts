/** The files in which a host keeps its fleet's last rebuild, and the guests of a backup that it has restored. */
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { StopOrder } from "@berth/claims";
import { rebuildShape, savedStopSchema } from "@berth/p2p/schemas/host-reports";
import type { Rebuild } from "@berth/records/rebuild/rebuild";
import type { SavedGuests } from "@berth/records/rebuild/rebuild-keeper";
import type { StateRecord } from "@berth/records/state-record";
import { readChecksummedLine } from "@berth/runtime/state/checksummed-line";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { z } from "zod";
import { definitionsPath } from "../store/definitions-path.ts";
import { readPromisedGuests } from "../store/promised-guests-file.ts";
import { readJson, writeJson } from "./fleet-files.ts";

export const rebuildFile = "rebuild.json";
export const savedGuestsFile = "saved-guests.json";

const rebuildSchema = z.object({ version: z.literal(1), rebuild: z.object(rebuildShape) });
const recordHead = z.object({ guest: z.string(), epoch: z.int(), serial: z.int(), xml: z.string() });
const savedGuestsSchema = z.object({
  version: z.literal(1),
  promised: z.array(z.string()),
  records: z.array(
    z.object({ record: z.custom<StateRecord>((value) => recordHead.safeParse(value).success), writtenMs: z.number() }),
  ),
  stops: z.array(savedStopSchema.extend({ guest: z.string() })).optional(),
});

/** @throws AgentError FLEET_INVALID */
export function readRebuild(stateDir: string): Rebuild | undefined {
  return readJson(join(stateDir, rebuildFile), rebuildSchema, "copy that file from another member")?.rebuild;
}

export function writeRebuild(stateDir: string, rebuild: Rebuild): void {
  writeJson(join(stateDir, rebuildFile), { version: 1, rebuild });
}

/** Undefined unless the host was restored recently. The records are still encoded. @throws AgentError FLEET_INVALID */
export function readSavedGuests(stateDir: string): SavedGuests | undefined {
  const remedy = "move the state directory away, and restore the backup again";
  return readJson(join(stateDir, savedGuestsFile), savedGuestsSchema, remedy);
}

/** Reads this host's promised guests and encoded records. Like the agent, it skips a damaged record. */
export function ownGuests(stateDir: string): SavedGuests {
  const [directory, promised] = [definitionsPath(stateDir), readPromisedGuests(stateDir)];
  const names = existsSync(directory) ? readdirSync(directory).filter((name) => name.endsWith(".definition")) : [];
  const records = names.flatMap((name) => {
    const path = join(directory, name);
    const status = statSync(path, { throwIfNoEntry: false });
    const text = status && readChecksummedLine(readUtf8(path, "state").replace(/\n$/, ""));
    if (status === undefined || text === undefined) return [];
    const record: StateRecord = { serial: 0, host: "", disks: [], firmware: [], ...JSON.parse(text) };
    return { record, writtenMs: Math.floor(status.mtimeMs) };
  });
  return { promised: promised.kind === "known" ? promised.guests : [], records };
}

/** Returns the content of {@link savedGuestsFile} for a backup. It includes a restored backup that is still unused. */
export function guestsToSave(stateDir: string, orders: readonly StopOrder[] | undefined, nowMs: number) {
  const [own, restored] = [ownGuests(stateDir), readSavedGuests(stateDir)];
  const unused = own.records.length === 0 ? restored : undefined;
  // A name with a slash is the maintenance slot. Lifted stops are saved, because they cancel those of older backups.
  const stops = orders
    ?.filter(({ guest }) => !guest.includes("/"))
    .map(({ guest, serial, by, remainingMs }) => ({
      ...{ guest, serial, by },
      ...(remainingMs !== undefined && { untilMs: remainingMs && Math.ceil(nowMs + remainingMs) }),
    }));
  return {
    version: 1,
    promised: [...new Set([...own.promised, ...(unused?.promised ?? [])])],
    records: unused?.records ?? own.records,
    stops: stops && [...stops, ...(unused?.stops ?? [])],
  };
}
