import type { Task } from "../../task.ts";
import { compareFiles, type FilePorts, type JobFile, requireStorage } from "./job-files.ts";
import { removeOrRefusal } from "./volume-removal.ts";

/** Stored, so its field names are fixed. */
export interface Deletion {
  /** The epoch of the guest's last run when the operator confirmed the deletion. */
  readonly epoch: number;
  readonly files: readonly JobFile[];
}

export interface DeletionPorts extends FilePorts {
  /** The epoch of the guest's last run. */
  epoch(): number;
  /** Says where the guest still exists: in the policy, or on a reachable host. */
  presence(): Task<string | undefined>;
}

export const hasRunAgain = "the guest has run again since its deletion was confirmed";

/** Begins or continues the deletion of a guest's files. @returns why it has kept all that remain, if it has */
export function* deleteFiles(ports: DeletionPorts, { epoch, files }: Deletion): Task<string | undefined> {
  yield* requireStorage(ports, files);
  const { unchanged, changed } = yield* compareFiles(ports, files);
  if (unchanged.length + changed.length > 0) {
    const [use] = yield* ports.users(unchanged);
    const presence = yield* ports.presence();
    if (ports.epoch() > epoch) return hasRunAgain;
    if (presence !== undefined) return presence;
    if (changed.length > 0) return `${changed[0]} has changed since the deletion began`;
    if (use !== undefined) return `${use[1]} uses ${use[0]}`;
  }
  return yield* removeOrRefusal({
    remove: () => ports.remove(unchanged),
    *isIntact() {
      return (yield* compareFiles(ports, files)).unchanged.length > 0;
    },
  });
}
