/** A host that rejoins its fleet must not reuse an incarnation, or the voters would take it for a clone. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { readUtf8 } from "@berth/runtime/state/read-file";

const fileIn = (stateDir: string) => join(stateDir, "former-incarnation.json");

export function rememberIncarnation(stateDir: string, fleet: string, inc: number): void {
  writeFileSync(fileIn(stateDir), JSON.stringify({ version: 1, fleet, inc }), { mode: 0o600 });
}

/** Returns 0 if none is known. That is safe, because the voters reject an incarnation that they have seen. */
export function formerIncarnation(stateDir: string, fleet: string): number {
  try {
    const stored = JSON.parse(readUtf8(fileIn(stateDir), "state"));
    return stored.version === 1 && stored.fleet === fleet && Number.isSafeInteger(stored.inc) ? stored.inc : 0;
  } catch {
    return 0;
  }
}
