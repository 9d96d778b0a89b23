/** The one way in which a command changes what a guest should be: it edits the newest policy, and checks the result. */
import { existsSync, statSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import { type Diagnostic, formatCount } from "@berth/model";
import { renderDiagnostic } from "@berth/policy";
import { AgentError } from "@berth/runtime/agent-error";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { loadPolicy } from "../../policy/policy-load.ts";
import type { PolicyLoad } from "../../policy/policy-load-types.ts";
import { PolicyMemo } from "../../policy/policy-memo.ts";
import { commandEditsOf, withCommandEdits } from "../../policy/rollout/command-edits.ts";
import { filesBelow, ownFiles, type PolicyContent, packPolicy } from "../../policy/rollout/policy-bundle.ts";
import { newestDocument } from "../../policy/rollout/policy-history.ts";
import { promiseChanges } from "../../policy/rollout/promise-changes.ts";
import { requireSameUnpacked, withUnpacked } from "../../policy/rollout/unpacked-check.ts";
import { type EditedPolicy, PolicyDraft } from "./policy-draft.ts";
import { refuseCanary } from "./push-checks.ts";

export interface PolicyChange {
  /** As typed after `berth`, for `berth policy log`. */
  readonly command: string;
  readonly job?: string;
  edit(draft: PolicyDraft): Promise<EditedPolicy>;
}

export type CheckedEdit = Awaited<ReturnType<typeof editNewest>>;

/** A command evaluates the same two policies for its dry run, its validation and its push. */
const evaluations = new Map<string, Promise<PolicyLoad>>();
const evaluationKeptMs = 10_000;

/** Changes nothing. @throws AgentError REFUSED, NOT_FOUND, POLICY_INVALID */
export async function editNewest({ command, job, edit }: PolicyChange, config: BerthConfig, hasClaims: boolean) {
  const newest = newestDocument(config.stateDir);
  refuseCanary(newest);
  const notes: string[] = [];
  const base = newest !== undefined && newest.entry !== null ? newest : await ownPolicy(config, hasClaims, notes);
  const before = new PolicyDraft(base, base.entry === null ? undefined : await evaluate(base, config));
  const { content, names, adds, warning } = await edit(before);
  if (warning !== undefined) notes.push(warning);
  const load = await evaluate(content, config);
  const known = new Set(
    before.load?.diagnostics.flatMap(({ severity, message }) => (severity === "error" ? [] : message)),
  );
  notes.push(
    ...refuseErrors(
      load.diagnostics.filter(({ message }) => !known.has(message)),
      load,
    ),
  );
  const after = new PolicyDraft(content, load).promises;
  const expected = [
    ...before.promises.map(({ name }) => name).filter((name) => !names.includes(name)),
    ...(adds ? names : []),
  ];
  const promised = new Set(after.map(({ name }) => name));
  const lost = expected.find((name) => !promised.has(name));
  if (lost !== undefined)
    throw new AgentError("REFUSED", `after this change, the fleet's policy would not promise ${lost}`, {
      remedy: "Nothing was changed. Make the change with `berth policy edit`.",
    });
  const changes = promiseChanges(before.promises, after).filter(({ name }) => names.includes(name));
  return {
    notes,
    number: newest?.number ?? 0,
    isUnchanged: changes.length === 0,
    isFirstEdit: (await commandEditsOf(base)).edits.length === 0,
    push: {
      ...(await withCommandEdits(content, base, changes, { command, job, parent: newest?.number })),
      after: newest?.signature ?? "",
    },
  };
}

function evaluate(content: PolicyContent, config: BerthConfig): Promise<PolicyLoad> {
  const key = `${config.stateDir} ${content.digest}`;
  const known = evaluations.get(key);
  if (known !== undefined) return known;
  const load = withUnpacked(content, config, (policyPath) =>
    loadPolicy({ files: [], config: { ...config, policyPath }, othersWait: true }),
  );
  for (const older of [...evaluations.keys()].slice(0, -2)) evaluations.delete(older);
  evaluations.set(key, load);
  setTimeout(() => evaluations.delete(key), evaluationKeptMs).unref();
  return load;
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
