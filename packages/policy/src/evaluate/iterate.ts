import type { SourcePosition } from "@berth/model";
import type { Value } from "../syntax/ast.ts";
import { type Bindings, withBinding } from "./bindings.ts";
import { evaluationLimits } from "./evaluation-budget.ts";
import type { EvaluationContext } from "./evaluation-state.ts";
import { expandText, resolveName } from "./expand-text.ts";
import { itemsOf } from "./policy-value.ts";
import type { ReferenceName } from "./reference-cache.ts";

/**
 * Plan for implicit iteration: a promise that references `$(list)` is evaluated once per item. Iteration covers every
 * list or data container in the promiser, the attributes and their bodies, and the first one referenced varies slowest.
 * A nested reference such as `$(size[$(host)])` is resolved after its inner reference is expanded.
 */
export interface IterationPlan {
  /** `lists` are referenced by a constant name. `dynamic` has the nested references, resolved per iteration. */
  readonly lists: readonly { readonly name: string; readonly items: readonly string[] }[];
  readonly dynamic: readonly { readonly name: string; readonly isAwaited: boolean }[];
}

const once: IterationPlan = { lists: [], dynamic: [] };

export class ReferenceCollector {
  /** Allocated lazily, because most promises have no references. */
  #names: Map<string, ReferenceName & { readonly context: EvaluationContext }> | undefined;

  addText(text: string, context: EvaluationContext, mayWait = false): void {
    if (!text.includes("$")) return;
    const { state } = context;
    this.#add(state.references.ofText(text, state.template), context, mayWait);
  }

  /** @param mayWait whether an unresolved reference defers the promise. @default false */
  addValue(value: Value, context: EvaluationContext, mayWait = false): void {
    if (value.kind === "name" || (value.kind === "string" && !value.text.includes("$"))) return;
    const { state } = context;
    this.#add(state.references.ofValue(value, state.template), context, mayWait);
  }

  #add(references: readonly ReferenceName[], context: EvaluationContext, mayWait: boolean): void {
    for (const reference of references) {
      const isAwaited = mayWait && reference.isAwaited;
      this.#names ??= new Map();
      const known = this.#names.get(reference.name);
      if (known === undefined || (isAwaited && !known.isAwaited))
        this.#names.set(reference.name, { name: reference.name, plain: reference.plain, isAwaited, context });
    }
  }

  plan(): IterationPlan {
    if (this.#names === undefined) return once;
    const lists: { name: string; items: readonly string[] }[] = [];
    const dynamic: { name: string; isAwaited: boolean }[] = [];
    for (const [name, { plain, isAwaited, context }] of this.#names) {
      if (!plain) dynamic.push({ name, isAwaited });
      const value = plain ? resolveName(name, context) : undefined;
      const items = value === undefined ? undefined : itemsOf(value);
      if (items !== undefined) lists.push({ name, items });
    }
    return { lists, dynamic };
  }
}

export type IterationCallback = (context: EvaluationContext) => void;

/** As in CFEngine, an empty list yields no iterations. A promise over the limit is an error and is skipped entirely. */
export function iterate(
  plan: IterationPlan,
  context: EvaluationContext,
  position: SourcePosition,
  onIteration: IterationCallback,
): void {
  const count = plan.lists.reduce((product, { items }) => product * items.length, 1);
  if (count > evaluationLimits.iterationsPerPromise) {
    const names = plan.lists.map(({ name }) => `$(${name})`).join(" x ");
    const message = `${names} expands this promise ${count} times; the limit is ${evaluationLimits.iterationsPerPromise}`;
    context.state.findings.add("POLICY_TOO_MANY_ITERATIONS", position, message);
    return;
  }
  if (plan.lists.length === 0 && plan.dynamic.length === 0) onIteration(context);
  else nest({ plan, onIteration, position, iterations: 0 }, 0, context, context.bindings);
}

interface Walk {
  readonly plan: IterationPlan;
  readonly onIteration: IterationCallback;
  readonly position: SourcePosition;
  iterations: number;
}

function nest(walk: Walk, at: number, context: EvaluationContext, bindings: Bindings | undefined): void {
  const level = walk.plan.lists[at];
  if (level === undefined) {
    nestDynamic(walk, 0, { ...context, bindings });
    return;
  }
  for (const item of level.items) {
    if (stopped(walk, context)) return;
    nest(walk, at + 1, context, withBinding(bindings, level.name, item));
  }
}

/** With `k` bound to `x`, `$(a[$(k)])` refers to `a[x]`, which may itself be a list. */
function nestDynamic(walk: Walk, at: number, context: EvaluationContext): void {
  const dynamic = walk.plan.dynamic[at];
  if (dynamic === undefined) {
    walk.iterations += 1;
    if (!stopped(walk, context)) walk.onIteration(context);
    return;
  }
  const filled = expandText(dynamic.name, context);
  const value = resolveName(filled, context);
  if (value === undefined && dynamic.isAwaited && !iterationVariables.test(filled)) return;
  if (value?.kind === "data" && value.json === null) {
    const what = `$(${filled}), which is null, so nothing is promised for it; write "" for an empty field`;
    context.state.uncertainties.record({ what, position: walk.position, fault: nullField });
  }
  const items = value === undefined ? undefined : itemsOf(value);
  if (items === undefined) {
    nestDynamic(walk, at + 1, context);
    return;
  }
  for (const item of items) {
    if (stopped(walk, context)) return;
    nestDynamic(walk, at + 1, { ...context, bindings: withBinding(context.bindings, filled, item) });
  }
}

/** A null field is only a warning, because cf-agent also skips such a row. */
const nullField = { code: "POLICY_NULL_FIELD", severity: "warning" } as const;

/** Matches references to `this.*` and `with`, which are only defined within an iteration. */
const iterationVariables = /\$[({](?:this\.|with[)}])/;

function stopped(walk: Walk, context: EvaluationContext): boolean {
  if (context.state.budget.exhausted) return true;
  if (walk.iterations <= evaluationLimits.iterationsPerPromise) return false;
  const message = `this promise iterates more than ${evaluationLimits.iterationsPerPromise} times`;
  context.state.findings.addFinal("POLICY_TOO_MANY_ITERATIONS", walk.position, message);
  context.state.budget.exhaust();
  return true;
}
