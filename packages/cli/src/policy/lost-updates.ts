import { existsSync } from "node:fs";
import { loadPolicy } from "@berth/host-policy/policy-load";
import { commandEditsOf, replaces } from "@berth/host-policy/rollout/command-edits";
import type { PolicyContent } from "@berth/host-policy/rollout/policy-bundle";
import { changedFiles, fileTexts } from "@berth/host-policy/rollout/policy-bundle";
import { intactDocument, storedNumbers } from "@berth/host-policy/rollout/policy-history";
import { type PromiseChange, promiseChanges } from "@berth/host-policy/rollout/promise-changes";
import { withUnpacked } from "@berth/host-policy/rollout/unpacked-check";
import type { PolicyDocument } from "@berth/p2p/pushed-policy";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { abbreviateList } from "../core/confirm.ts";
import type { Session } from "../core/session.ts";
import { lacksChange } from "./lacks-change.ts";
import type { PolicyBase } from "./policy-base.ts";
import type { PreviewedChange } from "./settled-disks.ts";

function evaluatePolicy(content: PolicyContent, config: BerthConfig) {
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

interface Lineage extends Pick<PolicyBase, "number" | "digest"> {
  readonly source: string | undefined;
}

/** Finds what a push of `content` would take back. Without a base, only the changes of commands are known to be lost. */
export async function lostUpdates(
  content: PolicyContent,
  base: Lineage | undefined,
  newest: PolicyDocument | undefined,
  config: BerthConfig,
): Promise<LostUpdates | undefined> {
  if (newest === undefined || base?.digest === newest.digest) return undefined;
  if (base === undefined) return lostCommands(content, newest, config);
  const ancestor = await newestAncestor(base, config.stateDir);
  if (ancestor?.digest === newest.digest) return undefined;
  // If the base is no longer stored, any difference may be somebody else's change.
  const origin = ancestor ?? content;
  const since = await policyChanges(origin, newest, config);
  const undone = (await policyChanges(newest, content, config)).filter((change) =>
    since.some((later) => replaces(change, later) || replaces(later, change)),
  );
  // A change may affect no promise on this host, as when it defines a class for another one.
  const [before, theirs, ours] = await Promise.all([fileTexts(origin), fileTexts(newest), fileTexts(content)]);
  const changed = await changedFiles(origin, newest);
  const losesText = changed.some((name) => lacksChange(ours.get(name), before.get(name), theirs.get(name)));
  if (undone.length === 0 && !losesText) return undefined;
  const files = abbreviateList(changed);
  const later = `${newest.by} has pushed policy ${newest.number} since${files === "" ? "" : `, with changes in ${files}`}`;
  return { why: `these files are based on policy ${(ancestor ?? base).number}, and ${later}`, undone };
}

/** Returns the newest policy that the files descend from: their base, their own push, or a rollback to an older one. */
async function newestAncestor(base: Lineage, stateDir: string): Promise<PolicyDocument | undefined> {
  const history = storedNumbers(stateDir).flatMap((number) => intactDocument(stateDir, number) ?? []);
  const isSame = (a: PolicyContent, b: PolicyContent) => a.digest === b.digest && a.bundle === b.bundle;
  for (const [index, document] of history.entries()) {
    // A rollback repeats the source of an earlier push, but the files have not had the policies in between.
    const isOwn =
      base.source !== undefined &&
      (await commandEditsOf(document)).source === base.source &&
      !history.slice(index + 1).some((earlier) => isSame(earlier, document));
    if (isOwn || (document.number === base.number && document.digest === base.digest))
      return history.find((each) => each.entry === null || history.slice(index).some((known) => isSame(known, each)));
  }
  return undefined;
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

export function noteUndone(undone: readonly PreviewedChange[], session: Session): void {
  for (const { kind, name, text, isKept } of undone)
    session.note(`${isKept ? "keep" : "undo"} ${kind} ${name}: ${text}`);
}
