/** Number of pushed policies that a host retains: the newest for distribution, and older ones for rollback. */
import { readdirSync, rmSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { readJson, writeJson } from "@berth/fleet/membership/fleet-files";
import { pushedPolicyPath } from "@berth/fleet/membership/pushed-policy-path";
import type { PolicyDocument } from "@berth/p2p/pushed-policy";
import { policyDocumentSchema } from "@berth/p2p/schemas/policy-schema";
import { readFollowed, treeName, treesPath } from "./followed-policy.ts";
import { type PolicyContent, unpackPolicy } from "./policy-bundle.ts";

const historyMax = 20;

/** The directory with one file per pushed policy. Its modification time changes with every push. */
export function documentsPath(stateDir: string): string {
  return join(pushedPolicyPath(stateDir), "documents");
}

export function storedNumbers(stateDir: string): readonly number[] {
  const numbers = namesIn(documentsPath(stateDir)).flatMap((name) => /^(\d+)\.json$/.exec(name)?.[1] ?? []);
  return numbers.map(Number).sort((a, b) => b - a);
}

/** @throws AgentError FLEET_INVALID if the file is damaged */
export function readDocument(stateDir: string, number: number): PolicyDocument | undefined {
  return readJson(join(documentsPath(stateDir), `${number}.json`), policyDocumentSchema);
}

export function newestDocument(stateDir: string): PolicyDocument | undefined {
  const [newest] = storedNumbers(stateDir);
  return newest === undefined ? undefined : readDocument(stateDir, newest);
}

/** Skips trials on one host. Returns undefined if a damaged file comes first. */
export function newestForAll(stateDir: string): PolicyDocument | undefined {
  for (const number of storedNumbers(stateDir)) {
    const document = intactDocument(stateDir, number);
    if (document?.first === undefined) return document;
  }
  return undefined;
}

export function intactDocument(stateDir: string, number: number): PolicyDocument | undefined {
  try {
    return readDocument(stateDir, number);
  } catch {
    return undefined;
  }
}

/** Stores a policy and deletes the oldest ones, except the newest for all hosts. File system errors propagate. */
export function storeDocument(stateDir: string, document: PolicyDocument): void {
  writeJson(join(documentsPath(stateDir), `${document.number}.json`), document);
  for (const number of storedNumbers(stateDir).slice(historyMax)) {
    if (number === newestForAll(stateDir)?.number) continue;
    rmSync(join(documentsPath(stateDir), `${number}.json`), { force: true });
  }
}

/** Returns the path of the entry file. @throws the same errors as `unpackPolicy` */
export function unpackDocument(
  stateDir: string,
  document: PolicyContent & { readonly entry: string },
): Promise<string> {
  return unpackPolicy(document, join(treesPath(stateDir), treeName(document.digest)));
}

/** Removes the unpacked files of all policies except the one that this host follows. */
export async function removeUnusedTrees(stateDir: string): Promise<void> {
  const followed = treeName(readFollowed(stateDir)?.digest ?? "");
  for (const name of namesIn(treesPath(stateDir))) {
    if (name !== followed) await rm(join(treesPath(stateDir), name), { recursive: true, force: true });
  }
}

function namesIn(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch (error) {
    // A directory that this user may not read is not empty.
    if ((error as NodeJS.ErrnoException).code === "EACCES") throw error;
    return [];
  }
}
