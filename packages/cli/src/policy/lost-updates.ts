import { existsSync } from "node:fs";
import { loadPolicy } from "@berth/agent/policy/policy-load";
import { commandEditsOf, replaces } from "@berth/agent/policy/rollout/command-edits";
import type { PolicyContent } from "@berth/agent/policy/rollout/policy-bundle";
import { changedFiles } from "@berth/agent/policy/rollout/policy-bundle";
import { intactDocument } from "@berth/agent/policy/rollout/policy-history";
import { type PromiseChange, promiseChanges } from "@berth/agent/policy/rollout/promise-changes";
import { withUnpacked } from "@berth/agent/policy/rollout/unpacked-check";
import type { PolicyDocument } from "@berth/p2p/pushed-policy";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { abbreviateList } from "../core/confirm.ts";
import type { Session } from "../core/session.ts";
import type { PolicyBase } from "./policy-base.ts";

export function evaluatePolicy(content: PolicyContent, config: BerthConfig) {
  return withUnpacked(content, config, (policyPath) => loadPolicy({ files: [], config: { ...config, policyPath } }));
}

/** Includes the promises under class guards that do not hold on this host. */
export async function policyChanges(
  from: PolicyContent,
  to: PolicyContent,
  config: BerthConfig,
): Promise<PromiseChange[]> {
  const promisesOf = async (content: PolicyContent) => {
    if (content.entry === null && !existsSync(config.policyPath)) return [];
    const { promises, guarded } = await evaluatePolicy(content, config);
    return [...promises, ...guarded];
  };
  return promiseChanges(await promisesOf(from), await promisesOf(to));
}

export interface LostUpdates {
  /** One sentence on why the push would lose something. */
  readonly why: string;
  readonly undone: readonly PromiseChange[];
}

/** Finds what a push of `content` would take back. Without a base, only the changes of commands are known to be lost. */
export async function lostUpdates(
  content: PolicyContent,
  base: Pick<PolicyBase, "number" | "digest"> | undefined,
  newest: PolicyDocument | undefined,
  config: BerthConfig,
): Promise<LostUpdates | undefined> {
  if (newest === undefined || base?.digest === newest.digest) return undefined;
  if (base === undefined) return lostCommands(content, newest, config);
  const stored = intactDocument(config.stateDir, base.number);
  // If the base is no longer stored, any difference may be somebody else's change.
  const origin = stored?.digest === base.digest ? stored : content;
  const since = await policyChanges(origin, newest, config);
  const undone = (await policyChanges(newest, content, config)).filter((change) =>
    since.some((later) => replaces(change, later)),
  );
  const files = abbreviateList(await changedFiles(origin, newest));
  const later = `${newest.by} has pushed policy ${newest.number} since${files === "" ? "" : `, with changes in ${files}`}`;
  return { why: `these files are based on policy ${base.number}, and ${later}`, undone };
}

async function lostCommands(
  content: PolicyContent,
  newest: PolicyDocument,
  config: BerthConfig,
): Promise<LostUpdates | undefined> {
  const { edits } = await commandEditsOf(newest);
  const changes = edits.length === 0 ? [] : await policyChanges(newest, content, config);
  const lost = edits.filter((edit) => changes.some((change) => replaces(change, edit)));
  if (lost.length === 0) return undefined;
  const commands = abbreviateList([...new Set(lost.map(({ command }) => `\`berth ${command}\``))]);
  return {
    why: `these files lack the changes of ${commands}`,
    undone: changes.filter((change) => lost.some((edit) => replaces(change, edit))),
  };
}

export function noteUndone({ undone }: LostUpdates, session: Session): void {
  for (const { kind, name, text } of undone) session.note(`undo ${kind} ${name}: ${text}`);
}
