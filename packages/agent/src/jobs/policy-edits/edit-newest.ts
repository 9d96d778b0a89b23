/** The one way in which a command changes what a guest should be: it edits the newest policy, and checks the result. */

import { existsSync, statSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import { largeBytesMax } from "@berth/host-policy/large-files";
import { loadPolicy } from "@berth/host-policy/policy-load";
import type { PolicyLoad } from "@berth/host-policy/policy-load-types";
import { PolicyMemo } from "@berth/host-policy/policy-memo";
import { commandEditsOf, withCommandEdits } from "@berth/host-policy/rollout/command-edits";
import {
  filesBelow,
  fileTexts,
  ownFiles,
  type PolicyContent,
  packPolicy,
} from "@berth/host-policy/rollout/policy-bundle";
import { newestDocument } from "@berth/host-policy/rollout/policy-history";
import { promiseChanges } from "@berth/host-policy/rollout/promise-changes";
import { requireSameUnpacked, withUnpacked } from "@berth/host-policy/rollout/unpacked-check";
import { EvaluationTooSlow } from "@berth/host-policy/worker-evaluation";
import { type Diagnostic, type EnvironmentPromise, formatCount } from "@berth/model";
import { renderDiagnostic } from "@berth/policy";
import { AgentError } from "@berth/runtime/agent-error";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { wantedGuests } from "../../status/views/push-capacity.ts";
import { type EditedPolicy, PolicyDraft } from "./policy-draft.ts";
import { refuseCanary } from "./push-checks.ts";

export interface PolicyChange {
  /** As typed after `berth`, for `berth policy log`. */
  readonly command: string;
  readonly job?: string;
  /** The guests that the edit concerns. Only their definitions are checked. @default all */
  readonly guests?: readonly string[];
  /** A preview is never pushed, so its policy lacks the list of edits. */
  readonly isPreview?: boolean;
  /** If it equals the key of the last edit of the same policy, that result is used again. */
  readonly key?: string;
  /** If set, the edit fails with `EvaluationTooSlow` instead of blocking its thread for long. */
  readonly isOnMainThread?: boolean;
  edit(draft: PolicyDraft): Promise<EditedPolicy>;
}

export type CheckedEdit = Awaited<ReturnType<typeof editNewest>>;

/** A command makes the same edit for its dry run, its validation and its push. */
let lastEdit: { readonly key: string; readonly checked: Awaited<ReturnType<typeof checkEdit>> } | undefined;
/** An evaluation depends on more than the policy's text, so a later command evaluates again. */
const lastEditMs = 10_000;
let expiry: NodeJS.Timeout | undefined;

/** Changes nothing. @throws AgentError REFUSED, NOT_FOUND, POLICY_INVALID */
export async function editNewest(change: PolicyChange, config: BerthConfig, hasClaims: boolean) {
  const { command, job } = change;
  const newest = newestDocument(config.stateDir);
  refuseCanary(newest);
  const notes: string[] = [];
  if (change.isOnMainThread && !(await isQuickToPack(newest))) throw new EvaluationTooSlow();
  const base = newest !== undefined && newest.entry !== null ? newest : await ownPolicy(config, hasClaims, notes);
  const key = JSON.stringify([config.stateDir, newest?.signature, base.digest, change.key]);
  const checked =
    (change.key !== undefined && lastEdit?.key === key && lastEdit.checked) || (await checkEdit(change, base, config));
  remember({ key, checked });
  const { content, changes, warnings, sizes, edits } = checked;
  const origin = { command, job, parent: newest?.number };
  return {
    notes: [...notes, ...warnings],
    number: newest?.number ?? 0,
    isUnchanged: changes.length === 0,
    isFirstEdit: edits.edits.length === 0,
    // A host's own policy may change any guest when it becomes that of the fleet.
    sizes: base === newest ? sizes : undefined,
    push: {
      ...(change.isPreview ? content : await withCommandEdits(content, edits, changes, origin)),
      after: newest?.signature ?? "",
    },
  };
}

function remember(edit: typeof lastEdit): void {
  lastEdit = edit;
  clearTimeout(expiry);
  expiry = setTimeout(() => {
    lastEdit = undefined;
  }, lastEditMs).unref();
}

/** A host's own files can have any size. */
async function isQuickToPack(content: PolicyContent | undefined): Promise<boolean> {
  if (content === undefined || content.entry === null) return false;
  return [...(await fileTexts(content)).values()].reduce((sum, { length }) => sum + length, 0) <= largeBytesMax;
}

async function checkEdit(
  { guests, edit, isOnMainThread = false }: PolicyChange,
  base: PolicyContent,
  config: BerthConfig,
) {
  const evaluate = (content: PolicyContent) =>
    withUnpacked(content, config, (policyPath) =>
      loadPolicy({
        files: [],
        config: { ...config, policyPath },
        othersWait: true,
        isOwnThread: !isOnMainThread,
        avoidsWorker: isOnMainThread,
        checksOnly: guests,
      }),
    );
  const edits = await commandEditsOf(base);
  const before = new PolicyDraft(base, base.entry === null ? undefined : await evaluate(base));
  const { content, names, adds, removes, warning } = await edit(before);
  const warnings = warning === undefined ? [] : [warning];
  const load = await evaluate(content);
  const known = new Set(
    before.load?.diagnostics.flatMap(({ severity, message }) => (severity === "error" ? [] : message)),
  );
  warnings.push(
    ...refuseErrors(
      load.diagnostics.filter(({ message }) => !known.has(message)),
      load,
    ),
  );
  const after = new PolicyDraft(content, load).promises;
  const expected = [
    ...before.promises.map(({ name }) => name).filter((name) => !names.includes(name)),
    ...(adds ? names.filter((name) => name !== removes) : []),
  ];
  const promised = new Set(after.map(({ name }) => name));
  const lost = expected.find((name) => !promised.has(name));
  if (lost !== undefined)
    throw new AgentError("REFUSED", `after this change, the fleet's policy would not promise ${lost}`, {
      remedy: "Nothing was changed. Make the change with `berth policy edit`.",
    });
  const isNamed = ({ name }: EnvironmentPromise) => names.includes(name);
  const changes = promiseChanges(before.promises.filter(isNamed), after.filter(isNamed));
  const wereDown = before.promises.filter((each) => isNamed(each) && each.state === "down").map(({ name }) => name);
  // Policy may give a guest that is down another's disk, and the hosts would reject the policy that lets it run.
  if (after.some(({ name, state }) => wereDown.includes(name) && state !== "down"))
    await refuseSharedDisks(load, config);
  const sizes = wantedGuests(after.filter(isNamed));
  // Strings can be slices of a policy's whole text, which a copy does not keep alive.
  return structuredClone({ content, changes, warnings, sizes, edits });
}

/** Imports lazily, because each command starts a thread for its edit, and few need the storage code. */
async function refuseSharedDisks(load: PolicyLoad, config: BerthConfig): Promise<void> {
  const { diskHostFor } = await import("@berth/host-policy/disk-host");
  const { identityFindings } = await import("@berth/host-policy/identity-findings");
  refuseErrors(identityFindings(load.promises, await diskHostFor(load.promises, config), load.sources), load);
}

/** Returns the warnings. An error that is confined to one promise (`harms`) fails only that promise. */
function refuseErrors(diagnostics: readonly Diagnostic[], { sources }: PolicyLoad): string[] {
  const texts = diagnostics
    .filter(({ severity }) => severity !== "info")
    .map((each) => renderDiagnostic(each, sources.get(each.position.file)).trimEnd());
  const errors = diagnostics.filter(({ severity, harms }) => severity === "error" && harms === undefined).length;
  if (errors === 0) return texts;
  throw new AgentError("POLICY_INVALID", `the policy has ${formatCount(errors, "error")}; nothing was changed`, {
    remedy: texts.join("\n"),
  });
}

async function ownPolicy(config: BerthConfig, hasClaims: boolean, notes: string[]): Promise<PolicyContent> {
  const entry = resolve(config.policyPath);
  if (!existsSync(entry)) {
    if (!hasClaims) return ownFiles;
    throw new AgentError(
      "REFUSED",
      `the fleet's guests come from other hosts' own files, and ${entry} does not exist`,
      { remedy: "Push that policy first, from a host that has it." },
    );
  }
  const memo = new PolicyMemo();
  const load = await loadPolicy({ files: [entry], config: { ...config, policyPath: entry }, othersWait: true }, memo);
  notes.push(
    `No pushed policy is in force, so this host's ${entry} becomes the policy of every host.`,
    ...refuseErrors(load.diagnostics, load),
    `${basename(entry)}: ${formatCount(load.promises.length, "promise")} here.`,
  );
  const read = memo.paths.filter((file) => statSync(file, { throwIfNoEntry: false })?.isFile() === true);
  const content = packPolicy(
    entry,
    basename(entry) === "promises.cf" ? [...filesBelow(dirname(entry)), ...read] : read,
  );
  await requireSameUnpacked(content, { entry, load, memo, othersWait: true }, config);
  return content;
}
