/** Records whether a host follows its own files or a pushed policy. Kept small because every command imports it. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { pushedPolicyPath } from "@berth/fleet/membership/pushed-policy-path";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { readUtf8 } from "@berth/runtime/state/read-file";

export interface FollowedPolicy {
  readonly number: number;
  readonly digest: string;
  /** The policy's entry file; null if the push tells each host to read its own files. */
  readonly path: string | null;
}

/** Returns undefined if this host has never followed a pushed policy, or if this user cannot read the record. */
export function readFollowed(stateDir: string): FollowedPolicy | undefined {
  try {
    const { format, number, digest, path } = JSON.parse(readUtf8(followedPathOf(stateDir), "state"));
    const isKnown = format === 1 && typeof number === "number" && typeof digest === "string";
    if (!isKnown || (path !== null && typeof path !== "string")) return undefined;
    return { number, digest, path: path === null ? null : relocated(path, stateDir, digest) };
  } catch {
    return undefined;
  }
}

/** Takes effect at the next load; undefined selects the host's own files. File system errors propagate. */
export function follow(stateDir: string, followed: FollowedPolicy | undefined): void {
  if (followed === undefined) rmSync(followedPathOf(stateDir), { force: true });
  else writeFileAtomically(followedPathOf(stateDir), `${JSON.stringify({ format: 1, ...followed })}\n`);
}

export function withFollowedPolicy(config: BerthConfig): BerthConfig {
  const path = readFollowed(config.stateDir)?.path ?? config.policyPath;
  return path === config.policyPath ? config : { ...config, policyPath: path };
}

export function treesPath(stateDir: string): string {
  return join(pushedPolicyPath(stateDir), "files");
}

export function treeName(digest: string): string {
  return digest.slice(0, 16);
}

/** The state directory may have moved. The stored path is absolute because release 0.2.0+500fbbe requires that. */
function relocated(path: string, stateDir: string, digest: string): string {
  const at = path.indexOf(`/${treeName(digest)}/`);
  return at < 0 ? path : join(treesPath(stateDir), path.slice(at));
}

function followedPathOf(stateDir: string): string {
  return join(pushedPolicyPath(stateDir), "followed.json");
}
