import { appendFileSync } from "node:fs";
import { appendFile } from "node:fs/promises";
import { join } from "node:path";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { readUtf8 } from "@berth/runtime/state/read-file";

export interface AuditEntry {
  /** Time of the action (RFC 3339). */
  readonly at: string;
  readonly operator: string;
  /** The audited action, such as `remove h3`. Entries are stored, so the field name is fixed. */
  readonly act: string;
  readonly reason: string;
}

export const auditFile = "fleet-audit.jsonl";

/** File system errors propagate, so that an action that cannot be audited is not performed. */
export function appendAudit(stateDir: string, entry: AuditEntry): void {
  appendFileSync(join(stateDir, auditFile), `${JSON.stringify(entry)}\n`, { mode: 0o600, flush: true });
}

/** Asynchronous form of {@link appendAudit} for the agent, whose lease renewals must not wait for a slow disk. */
export async function appendAuditAsync(stateDir: string, entry: AuditEntry): Promise<void> {
  await appendFile(join(stateDir, auditFile), `${JSON.stringify(entry)}\n`, { mode: 0o600, flush: true });
}

/** Oldest first. A line truncated by a crash is skipped. @throws AgentError STATE_FILE_UNAVAILABLE */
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
