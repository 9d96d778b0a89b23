/** Which policy a host follows: its own files, or what was pushed to the fleet. Loads nothing, for every command asks. */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { pushedPolicyPath } from "../fleet/pushed-policy-path.ts";

export interface FollowedPolicy {
  readonly number: number;
  readonly digest: string;
  /** The policy file to begin with; null where the push says that each host reads its own files. */
  readonly path: string | null;
}

/** Undefined where nothing was ever taken, or what this user may not see. */
export function readFollowed(stateDir: string): FollowedPolicy | undefined {
  try {
    const { format, number, digest, path } = JSON.parse(readFileSync(markOf(stateDir), "utf8"));
    const isKnown = format === 1 && typeof number === "number" && typeof digest === "string";
    return isKnown && (path === null || typeof path === "string") ? { number, digest, path } : undefined;
  } catch {
    return undefined;
  }
}

/** From the next load on this one counts; undefined: the host's own files. Throws what the file system throws. */
export function follow(stateDir: string, followed: FollowedPolicy | undefined): void {
  if (followed === undefined) rmSync(markOf(stateDir), { force: true });
  else writeFileAtomically(markOf(stateDir), `${JSON.stringify({ format: 1, ...followed })}\n`);
}

export function withFollowedPolicy(config: BerthConfig): BerthConfig {
  const path = readFollowed(config.stateDir)?.path ?? config.policyPath;
  return path === config.policyPath ? config : { ...config, policyPath: path };
}

function markOf(stateDir: string): string {
  return join(pushedPolicyPath(stateDir), "followed.json");
}
