import { join } from "node:path";
import type { DurableRecord } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import { suiteDirectory } from "../../../../test/support/test-directory.ts";

export const storesDirectory = suiteDirectory();

let stores = 0;

export function newPath(): string {
  stores += 1;
  return join(storesDirectory, `${stores}`, "store");
}

export function owned(guest: string, epoch: number): DurableRecord {
  return { kind: "owned", guest, value: { inc: 1, epoch, runId: `h1/1/${epoch}`, by: "quorum" } };
}

export function forgotten(guest: string): DurableRecord {
  return { kind: "owned", guest, value: null };
}

export const identity: DurableRecord = { kind: "identity", value: { inc: 3, nonce: "n", bootId: "b", life: 7 } };

export function sorted(records: readonly DurableRecord[]): string[] {
  return records.map((record) => JSON.stringify(record)).sort();
}

export async function codeOf(opening: Promise<unknown>): Promise<string> {
  return await opening.then(
    () => "opened",
    (error: unknown) => (error instanceof AgentError ? error.code : String(error)),
  );
}
