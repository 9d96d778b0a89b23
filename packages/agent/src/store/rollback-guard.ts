/**
 * A store that was put back has forgotten what its voter promised since, and could let two hosts have one guest. Its own sums cannot tell, so three
 * things outside of them do: when its files were born, how far it had come in this boot, and how far other hosts have seen it come.
 */
import { rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { AgentError } from "@berth/runtime/agent-error";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import type { RecordStore } from "./record-store.ts";
import { storePaths } from "./store-founding.ts";

const birthFile = "born";
const verdictFile = "set-back";

/**
 * The same store, unless it is an old copy.
 *
 * @param runDir in memory, so no backup has what is kept there
 * @throws AgentError STORE_SET_BACK
 */
export function refuseRollback(store: RecordStore, path: string, runDir: string): RecordStore {
  const verdict = readOrUndefined(join(path, verdictFile));
  if (verdict !== undefined) throw setBack(path, verdict);
  const mark = join(runDir, `commit-${store.diskId}`);
  const reached = Number(readOrUndefined(mark) ?? 0);
  if (reached > store.commit) throw condemnStore(path, `it is at commit ${store.commit}, and was at ${reached}`);
  refuseNewFiles(path);
  const remember = () => ifPossible(() => writeFileSync(mark, String(store.commit)));
  remember();
  return {
    diskId: store.diskId,
    founded: store.founded,
    get commit() {
      return store.commit;
    },
    load: () => store.load(),
    close: () => {
      // A store at rest may be moved to another disk.
      ifPossible(() => rmSync(join(path, birthFile), { force: true }));
      return store.close();
    },
    put: (batch) => store.put(batch).then(remember),
  };
}

/** Keeps every later agent from this store. @returns STORE_SET_BACK, for the one that has it now */
export function condemnStore(path: string, why: string): AgentError {
  ifPossible(() => writeFileAtomically(join(path, verdictFile), why));
  return setBack(path, why);
}

/** What was copied under a running agent is not its last state. The journal is only ever written in place. */
function refuseNewFiles(path: string): void {
  const born = birthOf(storePaths(path).journals[0] ?? "");
  if (born === undefined) return;
  const file = join(path, birthFile);
  const known = readOrUndefined(file);
  if (known === undefined) ifPossible(() => writeFileAtomically(file, born));
  else if (known !== born) {
    throw new AgentError(
      "STORE_SET_BACK",
      `the store ${path} is a copy of a store that was in use, and was not opened`,
      {
        remedy: `if it is from a backup: ${beginAnew(path)}. If it was moved here after a crash and no agent has run since: remove ${file}`,
      },
    );
  }
}

/** Undefined where the file system keeps none, or statx(2) is refused: Node then gives the last change, even for /proc, which has no birth. */
function birthOf(file: string): string | undefined {
  const { birthtimeNs } = statSync(file, { bigint: true });
  return birthtimeNs > 0n && statSync("/proc").birthtimeMs === 0 ? String(birthtimeNs) : undefined;
}

function setBack(path: string, why: string): AgentError {
  return new AgentError("STORE_SET_BACK", `the store ${path} was rolled back and was not opened: ${why}`, {
    remedy: beginAnew(path),
  });
}

function beginAnew(path: string): string {
  return `move ${path} away; this host then starts with an empty store, and the fleet gives it a new vote`;
}

/** A full disk costs one of three signs, and must not cost the agent. */
function ifPossible(write: () => void): void {
  try {
    write();
  } catch {
    // Tried again at the next start.
  }
}
