/**
 * Defines the outcome classes of a promise's `classes` body. Berth knows the outcome of the promises that it executes,
 * and of some that it leaves to CFEngine, such as creating a file that already exists. The other outcome classes are
 * marked as uncertain.
 */

import { canonify } from "../hard-classes/canonify.ts";
import { checkAbortClasses } from "./abort-classes.ts";
import type { BundleRun } from "./bundle-run.ts";
import { evaluateValue } from "./evaluate-value.ts";
import { type ResolvedBody, resolveBody } from "./resolve-body.ts";
import type { PromiseIteration } from "./run-promise.ts";
import { hasReference } from "./text-template.ts";

/** `done` means either kept or repaired. `unknown` also includes failure. */
export type PromiseOutcome = "kept" | "repaired" | "failed" | "done" | "unknown";

const lists = {
  kept: ["promise_kept"],
  repaired: ["promise_repaired"],
  failed: ["repair_failed", "repair_denied", "repair_timeout"],
} as const;

const cancelLists = { kept: "cancel_kept", repaired: "cancel_repaired", failed: "cancel_notkept" } as const;

export function defineOutcome(iteration: PromiseIteration, run: BundleRun, outcome: PromiseOutcome): void {
  const attribute = iteration.attributes.get("classes");
  const body = attribute === undefined ? undefined : resolveBody("classes", attribute.value, iteration.context);
  if (body === undefined) return;
  const possible =
    outcome === "done"
      ? (["kept", "repaired"] as const)
      : outcome === "unknown"
        ? (["kept", "repaired", "failed"] as const)
        : [outcome];
  const named = possible.map((each) => new Set(lists[each].flatMap((name) => classesIn(body, name))));
  const certain = [...(named[0] ?? [])].filter((name) => named.every((names) => names.has(name)));
  const isLocal = textIn(body, "scope") === "bundle";
  const { classes } = iteration.context.state;
  const { namespace } = iteration.context.bundle;
  for (const name of certain) {
    if (isLocal) run.classes.add(name, outcomeTags);
    else classes.define(name, namespace, outcomeTags);
    checkAbortClasses(name, iteration.promise.position, run);
  }
  const only = possible.length === 1 ? possible[0] : undefined;
  for (const name of only === undefined ? [] : classesIn(body, cancelLists[only])) {
    run.classes.cancel(name);
    classes.cancel(name, namespace);
  }
  for (const name of named.flatMap((names) => [...names])) {
    if (!certain.includes(name))
      iteration.context.state.uncertainties.classes.set(name, {
        what: `the class ${name}, which a promise that is left to CFEngine defines by its outcome`,
        position: iteration.promise.position,
      });
  }
}

const outcomeTags: readonly string[] = ["source=promise"];

function classesIn(body: ResolvedBody, name: string): readonly string[] {
  const found = body.attributes.get(name);
  const value = found === undefined ? undefined : evaluateValue(found.attribute.value, found.context);
  const names = value?.kind === "list" ? value.items : value?.kind === "scalar" ? [value.text] : [];
  return names.filter((each) => each !== "" && !hasReference(each)).map(canonify);
}

export function textIn(body: ResolvedBody, name: string): string | undefined {
  const found = body.attributes.get(name);
  const value = found === undefined ? undefined : evaluateValue(found.attribute.value, found.context);
  return value?.kind === "scalar" ? value.text : undefined;
}

export function changesNothing(iteration: PromiseIteration): boolean {
  const attribute = iteration.attributes.get("action");
  const body = attribute === undefined ? undefined : resolveBody("action", attribute.value, iteration.context);
  const policy = body === undefined ? undefined : textIn(body, "action_policy");
  return policy === "warn" || policy === "nop";
}
