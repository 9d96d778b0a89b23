/** The commands that change policy and settings directly. */
import { execFileSync } from "node:child_process";
import { globSync, writeFileSync } from "node:fs";
import type { Guest, Model, Terms } from "../oracle/model.ts";
import { type Context, isPromised, type StepKind } from "./step.ts";

function prepareEditor({ site, guest }: Context, attribute: string, value: string): void {
  const edit = String.raw`s/(^\s*"${guest}"\s.*?${attribute}\s*=>\s*)"[^"]*"/$1"${value}"/ms`;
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
    procedure(at) {
      prepareEditor(at, "environment_state", state);
      return at.site.berth(at.terminal, "policy edit --yes --wait");
    },
    effect: ({ model, guest }) => model.change(guest, { isDown }),
  };
}

const previous = (model: Model) => model.policies.at(-2)?.promises ?? new Map<Guest, Terms>();
const disksOf = (terms: Iterable<Terms>) => new Set([...terms].flatMap(({ disks }) => [...disks.values()]));

/** A rollback brings no deleted disk back, and the model follows a guest without a promise only while it runs. */
function canRollBack(model: Model): boolean {
  const promises = previous(model);
  const dropped = [...model.guests.values()].filter((guest) => !promises.has(guest));
  return (
    model.policies.length > 1 &&
    model.busy.size + model.halfDeleted.size === 0 &&
    [...promises.keys()].every((guest) => (model.guests.get(guest.name) ?? model.deleted.get(guest.name)) === guest) &&
    [...disksOf(promises.values())].every(({ files }) => files.every((file) => model.images.has(file))) &&
    dropped.every((guest) => guest.isRunning && !guest.mayRestart && model.isCalm && !model.held.has(guest.name))
  );
}

function rollBack({ model }: Context): void {
  const promises = previous(model);
  const attached = () => disksOf([...model.guests.values()].map(({ terms }) => terms));
  const known = new Set(model.spareDisks.splice(0)).union(attached());
  for (const [guest, terms] of promises) {
    model.guests.set(guest.name, Object.assign(guest, { terms }));
    model.deleted.delete(guest.name);
  }
  for (const guest of model.guests.values()) guest.isUnpromised = !promises.has(guest);
  model.spareDisks.push(...known.difference(attached()));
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
      prepareEditor(at, "environment_host", at.hostClass);
      execFileSync(at.site.editor, globSync(`${copy}/*.cf`));
      return at.site.berth(at.terminal, `policy push ${copy} --yes --wait`);
    },
    effect: ({ model, guest, hostClass }) => model.change(guest, { hostClass }),
  },
  {
    line: "policy rollback --yes --to (the policy before the last change)",
    weight: 4,
    hasDryRun: true,
    applies: ({ model }) => canRollBack(model),
    // A host that was away or reinstalled fetches only the newest policy.
    mayRefuse: /there is no policy \d+ to roll back to/,
    more: ({ model }) => `${model.policies.at(-2)?.number} --wait`,
    effect: rollBack,
  },
  { line: "reload", weight: 0.3, applies: ({ model }) => model.policies.length > 0 },
  { line: "converge", weight: 0.3, mayRefuse: /./ },
  { line: "config set --fleet guest_defaults.keep longest_running", weight: 0.3 },
  { line: "config unset --fleet guest_defaults.keep", weight: 0.3 },
];
