import { statSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { formatCount } from "@berth/model";
import { CliError } from "../core/cli-error.ts";
import { readDaemonConfig } from "../core/host-config.ts";
import type { Session } from "../core/session.ts";
import type { FleetOptions } from "../membership/fleet-options.ts";
import { refuseErrors } from "./findings.ts";
import { readBase } from "./policy-base.ts";

/** @throws CliError POLICY_INVALID, NO_POLICY */
export async function loadAndPack(path: string | undefined, options: FleetOptions, session: Session) {
  const { config } = await readDaemonConfig(options, session);
  const named = resolve(path ?? config.policyPath);
  const kind = statSync(named, { throwIfNoEntry: false });
  const isDirectory = kind?.isDirectory() === true;
  const entry = isDirectory ? join(named, readBase(named)?.entry ?? "promises.cf") : named;
  if (statSync(entry, { throwIfNoEntry: false })?.isFile() !== true) {
    throw new CliError("NO_POLICY", `policy file ${entry} does not exist`, {
      remedy: "Specify a policy file, or a directory that contains promises.cf.",
    });
  }
  const [{ loadPolicy }, { PolicyMemo }, { filesBelow, packPolicy }, { requireSameUnpacked }] = await Promise.all([
    import("@berth/host-policy/policy-load"),
    import("@berth/host-policy/policy-memo"),
    import("@berth/host-policy/rollout/policy-bundle"),
    import("@berth/host-policy/rollout/unpacked-check"),
  ]);
  const memo = new PolicyMemo();
  const load = await loadPolicy({ files: [entry], config: { ...config, policyPath: entry } }, memo);
  await refuseErrors(load.diagnostics, load.sources, session);
  const read = memo.paths.filter((file) => statSync(file, { throwIfNoEntry: false })?.isFile() === true);
  const content = packPolicy(entry, isDirectory ? [...filesBelow(named), ...read] : read);
  session.note(`${basename(entry)}: ${formatCount(load.promises.length, "promise")} here.`);
  const requireSame = (stateDir: string) =>
    requireSameUnpacked(content, { entry, load, memo }, { ...config, stateDir });
  return { content, entry, load, requireSame };
}
