import { appendFileSync } from "node:fs";
import { appendFile } from "node:fs/promises";
import { join } from "node:path";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { readUtf8 } from "@berth/runtime/state/read-file";

export interface AuditEntry {
  /** RFC 3339. */
  readonly at: string;
  readonly operator: string;
  /** Such as `remove h3`. */
  readonly act: string;
  readonly reason: string;
}

export const auditFile = "fleet-audit.jsonl";

/** Adds a line. Throws what the file system throws: what cannot be written down is not done. */
export function appendAudit(stateDir: string, entry: AuditEntry): void {
  appendFileSync(join(stateDir, auditFile), `${JSON.stringify(entry)}\n`, { mode: 0o600, flush: true });
}

/** As {@link appendAudit}, for the agent: a disk that is slow to sync must not hold up its renewals. Rejects where that throws. */
export async function appendAuditAsync(stateDir: string, entry: AuditEntry): Promise<void> {
  await appendFile(join(stateDir, auditFile), `${JSON.stringify(entry)}\n`, { mode: 0o600, flush: true });
}

/**
 * Everything that was written down on this host, oldest first. A line that a crash cut off is left out.
 *
 * @throws AgentError STATE_FILE_UNAVAILABLE
 */
export function readAudit(stateDir: string): readonly AuditEntry[] {
  const path = join(stateDir, auditFile);
  let text: string;
  try {
    text = readUtf8(path, "state");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw new AgentError("STATE_FILE_UNAVAILABLE", `${path} cannot be read: ${reasonOf(error)}`, { cause: error });
  }
  return text.split("\n").flatMap((line) => {
    try {
      return [JSON.parse(line) as AuditEntry];
    } catch {
      return [];
    }
  });
}
