import { existsSync } from "node:fs";
import type { PolicyLoad } from "@berth/host-policy/policy-load-types";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { CliError } from "../core/cli-error.ts";
import { readHostConfig } from "../core/host-config.ts";
import type { ClassOptions } from "../core/options.ts";
import type { Session } from "../core/session.ts";
import { refuseErrors } from "./findings.ts";

/** @throws CliError NO_POLICY if no file is named and the configured file does not exist */
export function policyFiles(named: readonly string[], config: BerthConfig): readonly string[] {
  if (named.length > 0) return named;
  if (existsSync(config.policyPath)) return [config.policyPath];
  throw new CliError("NO_POLICY", `no policy file was specified, and ${config.policyPath} does not exist`, {
    remedy: "Specify one, as in `berth plan site.cf`, or set `policy:` in the configuration.",
  });
}

/** Prints the policy's diagnostics on stderr. @throws CliError POLICY_INVALID, NO_POLICY */
export async function readPolicy(
  named: readonly string[],
  options: ClassOptions,
  session: Session,
): Promise<PolicyLoad> {
  const { loadPolicy } = await import("@berth/host-policy/policy-load");
  const config = await readHostConfig(options, session);
  const load = await loadPolicy({ files: policyFiles(named, config), config, classes: options.define ?? [] });
  await refuseErrors(load.diagnostics, load.sources, session);
  return load;
}
