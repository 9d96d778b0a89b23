/** Pulled files know the policy that they were copied from, so that a push can tell whether it is still the newest. */
import { hash } from "node:crypto";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "@berth/runtime/agent-error";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { CliError } from "../core/cli-error.ts";

const baseFile = ".berth-base";

export interface PolicyBase {
  readonly fleet: string;
  readonly number: number;
  readonly digest: string;
  readonly entry: string | null;
  /** Random, and new with each pull. Release 0.3.0 wrote none. */
  readonly copy?: string | undefined;
}

/** @throws CliError POLICY_INVALID, because a base that cannot be read is not the same as none */
export function readBase(directory: string): PolicyBase | undefined {
  const path = join(directory, baseFile);
  if (!existsSync(path)) return undefined;
  let why = "it has an unknown format";
  try {
    const { version, fleet, number, digest, entry, copy } = JSON.parse(readUtf8(path, "policy"));
    if (version === 1 && Number.isInteger(number) && [fleet, digest, entry].every((text) => typeof text === "string"))
      return { fleet, number, digest, entry, copy: typeof copy === "string" ? copy : undefined };
  } catch (error) {
    why = reasonOf(error);
  }
  throw new CliError("POLICY_INVALID", `${path} cannot be read: ${why}`, {
    remedy: "Pull the policy again, or remove that file to push these files as your own.",
  });
}

export function writeBase(directory: string, { fleet, number, digest, entry, copy }: PolicyBase): void {
  writeFileSync(join(directory, baseFile), `${JSON.stringify({ version: 1, fleet, number, digest, entry, copy })}\n`);
}

/**
 * Identifies one operator's pushes of one pulled copy. A job that deploys from fresh checkouts discards the updated
 * base each time, so only this tells its earlier pushes from somebody else's.
 */
export function sourceOf(base: PolicyBase | undefined, operator: string): string | undefined {
  return base?.copy === undefined ? undefined : hash("sha256", `${base.copy} ${operator}`).slice(0, 16);
}
