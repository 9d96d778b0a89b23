/** The pushed policies that a host keeps: the newest one to pass on, and some older ones to go back to. */
import { readdirSync, rmSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { PolicyDocument } from "@berth/p2p/pushed-policy";
import { policyDocumentSchema } from "@berth/p2p/schemas/policy-schema";
import { readJson, writeJson } from "../../membership/fleet-files.ts";
import { pushedPolicyPath } from "../../membership/pushed-policy-path.ts";
import { readFollowed, treeName, treesPath } from "./followed-policy.ts";
import { type PolicyContent, unpackPolicy } from "./policy-bundle.ts";

const keptMax = 20;

/** The folder with one file for each, which changes with every new one. */
export function documentsPath(stateDir: string): string {
  return join(pushedPolicyPath(stateDir), "documents");
}

/** Numbers that are kept, newest first. */
export function keptNumbers(stateDir: string): readonly number[] {
  const numbers = namesIn(documentsPath(stateDir)).flatMap((name) => /^(\d+)\.json$/.exec(name)?.[1] ?? []);
  return numbers.map(Number).sort((a, b) => b - a);
}

/** One of them. @throws AgentError FLEET_INVALID where its file is damaged */
export function readDocument(stateDir: string, number: number): PolicyDocument | undefined {
  return readJson(join(documentsPath(stateDir), `${number}.json`), policyDocumentSchema);
}

/** The newest one. @throws as `readDocument` */
export function newestDocument(stateDir: string): PolicyDocument | undefined {
  const [newest] = keptNumbers(stateDir);
  return newest === undefined ? undefined : readDocument(stateDir, newest);
}

/** The newest one for all hosts; during a trial it is not the newest. Undefined also where a damaged file hides it. */
export function newestForAll(stateDir: string): PolicyDocument | undefined {
  for (const number of keptNumbers(stateDir)) {
    const document = intactDocument(stateDir, number);
    if (document?.first === undefined) return document;
  }
  return undefined;
}

/** Undefined where its file is missing or damaged. */
export function intactDocument(stateDir: string, number: number): PolicyDocument | undefined {
  try {
    return readDocument(stateDir, number);
  } catch {
    return undefined;
  }
}

/** Keeps one; the oldest go, except the newest for all hosts. Throws what the file system throws. */
export function keepDocument(stateDir: string, document: PolicyDocument): void {
  writeJson(join(documentsPath(stateDir), `${document.number}.json`), document);
  for (const number of keptNumbers(stateDir).slice(keptMax)) {
    if (number === newestForAll(stateDir)?.number) continue;
    rmSync(join(documentsPath(stateDir), `${number}.json`), { force: true });
  }
}

/** Writes its files where policy can be read. @returns the file to begin with. @throws as `unpackPolicy` */
export function layOut(stateDir: string, document: PolicyContent & { readonly entry: string }): Promise<string> {
  return unpackPolicy(document, join(treesPath(stateDir), treeName(document.digest)));
}

/** Removes what was laid out and is not followed. */
export async function tidyTrees(stateDir: string): Promise<void> {
  const followed = treeName(readFollowed(stateDir)?.digest ?? "");
  for (const name of namesIn(treesPath(stateDir))) {
    if (name !== followed) await rm(join(treesPath(stateDir), name), { recursive: true, force: true });
  }
}

function namesIn(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch {
    return [];
  }
}
