/**
 * The one way in which a command changes what a guest should be: it edits the newest policy, checks it and pushes it.
 */
import { existsSync } from "node:fs";
import { basename, dirname } from "node:path";
import type { PolicyLoad } from "@berth/agent/policy/policy-load-types";
import { commandEditsOf, withCommandEdits } from "@berth/agent/policy/rollout/command-edits";
import { ownFiles, type PolicyContent } from "@berth/agent/policy/rollout/policy-bundle";
import { newestDocument } from "@berth/agent/policy/rollout/policy-history";
import { promiseChanges } from "@berth/agent/policy/rollout/promise-changes";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { readDaemonConfig } from "../core/host-config.ts";
import type { Session } from "../core/session.ts";
import { printOutcomes } from "../output/outcomes.ts";
import { refuseErrors } from "./findings.ts";
import { evaluatePolicy } from "./lost-updates.ts";
import { loadAndPack } from "./pack.ts";
import { type EditedPolicy, PolicyDraft } from "./policy-draft.ts";
import { catchUp, findSigner, refuseCanary, type SignOptions, sign } from "./sign.ts";

export interface PolicyChange {
  /** As typed after `berth`, for `berth policy log`. */
  readonly command: string;
  /** Is called again if somebody else pushes during `announce` or `prepare`. */
  edit(draft: PolicyDraft): Promise<EditedPolicy>;
  /** Says what will happen, once the edit is known to be possible. It may still refuse. */
  announce?(): Promise<void> | void;
  /** The one-time work that the new policy relies on, such as a copy. A dry run skips it. */
  prepare?(): Promise<void>;
}

/** Resolves once every reachable host follows the new policy, so that the next command builds on it. */
export async function changePolicy(change: PolicyChange, options: SignOptions, session: Session): Promise<PolicyLoad> {
  const { config } = await readDaemonConfig(options, session);
  await findSigner(options, session);
  let edited = await editNewest(change, config, options, session);
  await change.announce?.();
  if (options.dryRun !== true) await change.prepare?.();
  if ((newestDocument(config.stateDir)?.signature ?? "") !== edited.push.after)
    edited = await editNewest(change, config, options, session);
  if (edited.isUnchanged && options.dryRun !== true) {
    await printOutcomes(
      [{ act: "policy push", target: `policy/${edited.number}`, outcome: "unchanged" }],
      options,
      session,
    );
    return edited.load;
  }
  await sign({ act: "policy push", options: { ...options, wait: true } }, edited.push, session);
  if (options.dryRun !== true && edited.isFirstEdit)
    session.note("Your own files lack this change. Before your next push, fetch the policy: `berth policy pull DIR`.");
  return edited.load;
}

async function editNewest(
  { command, edit }: PolicyChange,
  config: BerthConfig,
  options: SignOptions,
  session: Session,
) {
  await catchUp(options, session);
  const newest = newestDocument(config.stateDir);
  refuseCanary(newest);
  const base = newest !== undefined && newest.entry !== null ? newest : await ownPolicy(config, options, session);
  const before = new PolicyDraft(base, base.entry === null ? undefined : await evaluatePolicy(base, config));
  const { content, names, adds } = await edit(before);
  const load = await evaluatePolicy(content, config);
  const known = new Set(
    before.load?.diagnostics.flatMap(({ severity, message }) => (severity === "error" ? [] : message)),
  );
  await refuseErrors(
    load.diagnostics.filter(({ message }) => !known.has(message)),
    load.sources,
    session,
  );
  const after = new PolicyDraft(content, load).promises;
  const expected = [
    ...before.promises.map(({ name }) => name).filter((name) => !names.includes(name)),
    ...(adds ? names : []),
  ];
  const promised = new Set(after.map(({ name }) => name));
  const lost = expected.find((name) => !promised.has(name));
  if (lost !== undefined)
    throw new CliError("REFUSED", `after this change, the fleet's policy would not promise ${lost}`, {
      remedy: "Nothing was changed. Make the change with `berth policy edit`.",
    });
  const changes = promiseChanges(before.promises, after).filter(({ name }) => names.includes(name));
  return {
    load,
    number: newest?.number ?? 0,
    isUnchanged: changes.length === 0,
    isFirstEdit: (await commandEditsOf(base)).edits.length === 0,
    push: {
      ...(await withCommandEdits(content, base, changes, { command, parent: newest?.number })),
      after: newest?.signature ?? "",
    },
  };
}

async function ownPolicy(config: BerthConfig, options: SignOptions, session: Session): Promise<PolicyContent> {
  const { policyPath, stateDir } = config;
  if (!existsSync(policyPath)) {
    if ((await (await connect(options, session)).list("claims")).items.length === 0) return ownFiles;
    throw new CliError(
      "REFUSED",
      `the fleet's guests come from other hosts' own files, and ${policyPath} does not exist`,
      {
        remedy: "Push that policy first, from a host that has it.",
      },
    );
  }
  session.note(`No pushed policy is in force, so this host's ${policyPath} becomes the policy of every host.`);
  const path = basename(policyPath) === "promises.cf" ? dirname(policyPath) : policyPath;
  const { content, requireSame } = await loadAndPack(path, options, session);
  await requireSame(stateDir);
  return content;
}
