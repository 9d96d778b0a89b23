/** The state that a restore takes from a guest. The host that switches the guest keeps it in `replaced/UUID`. */
import { join } from "node:path";
import { readJson } from "@berth/fleet/membership/fleet-files";
import { stateRecordSchema } from "@berth/p2p/schemas/state-record-schema";
import { AgentError } from "@berth/runtime/agent-error";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import * as z from "zod";
import { saveCopies } from "../../storage/records/guest-metadata.ts";
import { firmwareStatesSchema } from "./saved-guest.ts";

export const formerStateSchema = z.object({
  /** It has its extension in its definition, as between hosts. */
  record: stateRecordSchema,
  atMs: z.number(),
  /** The targets whose disks the restore has replaced, added or dropped. */
  targets: z.array(z.string()),
  /** When each file of those disks had last been written. */
  modifiedMs: z.record(z.string(), z.number()),
  /** Absent if some of it could not be read. */
  firmware: firmwareStatesSchema.optional(),
});

export type FormerState = z.infer<typeof formerStateSchema>;

const fileSchema = formerStateSchema.extend({ version: z.literal(1) });
const fileName = (jobId: string) => `before-${jobId.slice(0, 8)}.json`;

export function readFormerState(stateDir: string, uuid: string, jobId: string): FormerState | undefined {
  const path = join(stateDir, "replaced", uuid, fileName(jobId));
  const { version, ...state } = readJson(path, fileSchema, `remove ${path}`) ?? {};
  return version && (state as FormerState);
}

export function requireFormerState(stateDir: string, uuid: string, jobId: string): FormerState {
  const state = readFormerState(stateDir, uuid, jobId);
  if (state !== undefined) return state;
  throw new AgentError("OPERATION_INVALID", `${join(stateDir, "replaced", uuid, fileName(jobId))} is gone`);
}

export async function saveFormerState(stateDir: string, jobId: string, state: FormerState): Promise<void> {
  const directory = await saveCopies(stateDir, state.record.uuid, []);
  writeFileAtomically(join(directory, fileName(jobId)), JSON.stringify({ version: 1, ...state }));
}
