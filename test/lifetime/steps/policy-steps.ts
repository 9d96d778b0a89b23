/** The commands that change policy and settings directly. */
import { execFileSync } from "node:child_process";
import { globSync, writeFileSync } from "node:fs";
import type { Exit } from "../../support/fleet/client.ts";
import type { Model, Policy } from "../oracle/model.ts";
import { canReturnTo, returnTo } from "../oracle/rollbacks.ts";
import { type Context, isPromised, type StepKind } from "./step.ts";

const setting = (guest: string, attribute: string, value: string) =>
  String.raw`s/(^\s*"${guest}"\s.*?${attribute}\s*=>\s*)"[^"]*"/$1"${value}"/ms`;

/** @param edit Perl's substitutions for the whole text of each file */
export function editPolicy(at: Context, edit: string): Promise<Exit> {
  prepareEditor(at, edit);
  return at.site.berth(at.terminal, "policy edit --yes --wait");
}

function prepareEditor({ site }: Context, edit: string): void {
  writeFileSync(site.editor, `#!/bin/sh\nexec perl -0pi -e '${edit}' "$@"\n`, { mode: 0o755 });
}

function editState(state: "down" | "create", weight: number): StepKind {
  const isDown = state === "down";
  return {
    line: `edit-state {guest} ${state}`,
    uses: ["policy edit"],
    weight,
    ...(!isDown && { isRecovery: true }),
    applies: (at) => isPromised(at) && at.model.guest(at.guest).terms.isDown !== isDown,
    procedure: (at) => editPolicy(at, setting(at.guest, "environment_state", state)),
    effect: ({ model, guest }) => model.change(guest, { isDown }),
  };
}

/** @param candidates the oldest one that the model can follow is chosen */
function rollback(which: string, candidates: (model: Model) => readonly Policy[]): StepKind {
  const chosen = (model: Model) => candidates(model).find((policy) => canReturnTo(policy, model));
  return {
    line: `policy rollback --yes --to (${which})`,
    topic: "rollback",
    handlesData: true,
    weight: 4,
    hasDryRun: true,
    applies: ({ model }) => chosen(model) !== undefined,
    // A host that was away or reinstalled fetches only the newest policy.
    mayRefuse: /there is no policy \d+ to roll back to/,
    more: ({ model }) => `${chosen(model)?.number} --wait`,
    effect: ({ model }) => returnTo(chosen(model) as Policy, model),
  };
}

function withOldFiles(model: Model): Policy | undefined {
  const now = model.policies.at(-1)?.promises;
  const differs = ({ promises, names }: Policy) =>
    promises.size !== now?.size ||
    [...promises].some(([guest, terms]) => now.get(guest) !== terms || names.get(guest) !== guest.name);
  return model.policies.findLast(
    (policy) => policy.files !== undefined && differs(policy) && canReturnTo(policy, model),
  );
}

export const policySteps: readonly StepKind[] = [
  editState("down", 1),
  editState("create", 5),
  {
    line: "push-class {guest} {hostClass}",
    uses: ["policy push"],
    weight: 2,
    applies: (at) => isPromised(at) && at.model.guest(at.guest).terms.hostClass !== at.hostClass,
    async procedure(at) {
      const copy = at.site.newPath("policy");
      await at.site.must(at.terminal, `policy pull ${copy}`);
      prepareEditor(at, setting(at.guest, "environment_host", at.hostClass));
      execFileSync(at.site.editor, globSync(`${copy}/*.cf`));
      return at.site.berth(at.terminal, `policy push ${copy} --yes --wait`);
    },
    effect: ({ model, guest, hostClass }) => model.change(guest, { hostClass }),
  },
  rollback("the policy before the last change", (model) => model.policies.slice(-2, -1)),
  rollback("an older policy", (model) => model.policies.slice(-7, -2)),
  {
    line: "keep-files",
    topic: "old files",
    weight: 8,
    applies: ({ model }) => model.policies.length > 0 && !model.policies.slice(-3).some(({ files }) => files),
    async procedure({ site, model, terminal }) {
      const files = site.newPath("policy");
      await site.must(terminal, `policy pull ${files}`);
      Object.assign(model.policies.at(-1) as Policy, { files });
    },
  },
  {
    line: "policy push --force --yes --wait (old files)",
    topic: "old files",
    handlesData: true,
    weight: 6,
    applies: ({ model }) => withOldFiles(model) !== undefined,
    more: ({ model }) => withOldFiles(model)?.files ?? "",
    effect: ({ model }) => returnTo(withOldFiles(model) as Policy, model),
  },
  { line: "reload", weight: 0.3, applies: ({ model }) => model.policies.length > 0 },
  { line: "converge", weight: 0.3, mayRefuse: /./ },
  { line: "config set --fleet guest_defaults.keep longest_running", weight: 0.3 },
  { line: "config unset --fleet guest_defaults.keep", weight: 0.3 },
];
