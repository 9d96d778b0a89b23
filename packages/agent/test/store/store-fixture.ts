/** Shared fixtures for the record store's test suites. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { DurableRecord } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import { afterAll } from "vitest";

/** Holds all stores of a suite, and is removed when the suite ends. */
export const storesDirectory = mkdtempSync(join(tmpdir(), "berth-store-"));
afterAll(() => rmSync(storesDirectory, { recursive: true, force: true }));

let stores = 0;

/** Returns an unused path for a store. */
export function newPath(): string {
  stores += 1;
  return join(storesDirectory, `${stores}`, "store");
}

/** Builds the record of a guest that this host owns. */
export function owned(guest: string, epoch: number): DurableRecord {
  return { kind: "owned", guest, value: { inc: 1, epoch, runId: `h1/1/${epoch}`, by: "quorum" } };
}

/** Builds the record that deletes a guest's ownership. */
export function forgotten(guest: string): DurableRecord {
  return { kind: "owned", guest, value: null };
}

/** A sample host identity record. */
export const identity: DurableRecord = { kind: "identity", value: { inc: 3, nonce: "n", bootId: "b", life: 7 } };

/** Serializes and sorts records, so that two states can be compared. */
export function sorted(records: readonly DurableRecord[]): string[] {
  return records.map((record) => JSON.stringify(record)).sort();
}

/** Returns "opened", or the code of the error with which opening failed. */
export async function codeOf(opening: Promise<unknown>): Promise<string> {
  return await opening.then(
    () => "opened",
    (error: unknown) => (error instanceof AgentError ? error.code : String(error)),
  );
}
