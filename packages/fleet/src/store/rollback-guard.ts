/**
 * Detects a store that was rolled back. Its voter would have forgotten later votes and could grant one guest to two
 * hosts. The store's checksums cannot reveal a rollback, so three external signals are used: the creation time of its
 * files, the last commit reached in this boot, and the last commit that other hosts have seen.
 */
import { rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { AgentError } from "@berth/runtime/agent-error";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import { storePaths } from "./create-store.ts";
import type { RecordStore } from "./record-store.ts";

const birthFile = "born";
const verdictFile = "set-back";

/**
 * Returns a wrapper that tracks the store's commits, or throws if the store was rolled back.
 *
 * @param runDir a tmpfs directory, so that no backup includes the commit number kept there
 * @throws AgentError STORE_SET_BACK
 */
export function refuseRollback(store: RecordStore, path: string, runDir: string): RecordStore {
  const verdict = readOrUndefined(join(path, verdictFile));
  if (verdict !== undefined) throw rollbackError(path, verdict);
  const commitFile = join(runDir, `commit-${store.diskId}`);
  const reached = Number(readOrUndefined(commitFile) ?? 0);
  if (reached > store.commit) throw markRolledBack(path, `it is at commit ${store.commit}, and was at ${reached}`);
  refuseNewFiles(path);
  const remember = () => ifPossible(() => writeFileSync(commitFile, String(store.commit)));
  remember();
  return {
    diskId: store.diskId,
    founded: store.founded,
    get commit() {
      return store.commit;
    },
    load: () => store.load(),
    close: () => {
      // Drop the recorded creation time: a cleanly closed store may be moved to another disk.
      ifPossible(() => rmSync(join(path, birthFile), { force: true }));
      return store.close();
    },
    put: (batch) => store.put(batch).then(remember),
  };
}

/** No later agent opens a marked store. Returns the STORE_SET_BACK error for the current agent. */
export function markRolledBack(path: string, why: string): AgentError {
  ifPossible(() => writeFileAtomically(join(path, verdictFile), why));
  return rollbackError(path, why);
}

/**
 * Refuses a copy made while an agent was running, which may lack later commits. The write-ahead log is only written in
 * place, so its creation time changes only in a copy.
 */
function refuseNewFiles(path: string): void {
  const createdAt = creationTimeOf(storePaths(path).journals[0] ?? "");
  if (createdAt === undefined) return;
  const file = join(path, birthFile);
  const known = readOrUndefined(file);
  if (known === undefined) ifPossible(() => writeFileAtomically(file, createdAt));
  else if (known !== createdAt) {
    throw new AgentError(
      "STORE_SET_BACK",
      `the store ${path} is a copy of a store that was in use, and was not opened`,
      {
        remedy: `if it is from a backup: ${resetAdvice(path)}. If it was moved here after a crash and no agent has run since: remove ${file}`,
      },
    );
  }
}

/**
 * Returns a file's creation time, or undefined if the file system has none or statx(2) is refused. In the latter case
 * Node substitutes the change time, which shows as a creation time for /proc.
 */
function creationTimeOf(file: string): string | undefined {
  const { birthtimeNs } = statSync(file, { bigint: true });
  return birthtimeNs > 0n && statSync("/proc").birthtimeMs === 0 ? String(birthtimeNs) : undefined;
}

function rollbackError(path: string, why: string): AgentError {
  return new AgentError("STORE_SET_BACK", `the store ${path} was rolled back and was not opened: ${why}`, {
    remedy: resetAdvice(path),
  });
}

function resetAdvice(path: string): string {
  return `move ${path} away; this host then starts with an empty store, and the fleet gives it a new vote`;
}

/** Ignores write errors: a full disk may disable one of the three signals, but must not stop the agent. */
function ifPossible(write: () => void): void {
  try {
    write();
  } catch {
    // The write is retried at the next start.
  }
}
