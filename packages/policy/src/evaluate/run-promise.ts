import { canonify } from "../hard-classes/canonify.ts";
import type { Attribute, PolicyPromise, Value } from "../syntax/ast.ts";
import { withBinding } from "./bindings.ts";
import { classHolds } from "./class-holds.ts";
import { evaluateCall, evaluateValue } from "./evaluate-value.ts";
import { type EvaluationContext, passes } from "./evaluation-state.ts";
import { expandText } from "./expand-text.ts";
import { iterate, ReferenceCollector } from "./iterate.ts";
import { findBody, resolveBody } from "./resolve-body.ts";
import { hasReference } from "./text-template.ts";

/** An iteration whose guard and conditions are true, with each referenced list bound to one item. */
export interface PromiseIteration {
  readonly promise: PolicyPromise;
  readonly promiser: string;
  readonly attributes: ReadonlyMap<string, Attribute>;
  readonly context: EvaluationContext;
}

export type BodyAttributes = ReadonlySet<string>;

/**
 * @param bodies the attributes that refer to bodies, whose lists also make the promise iterate
 * @param mayWait whether an unresolved nested reference defers the promise, as in CFEngine. @default true
 */
export function runPromise(
  promise: PolicyPromise,
  context: EvaluationContext,
  bodies: BodyAttributes,
  execute: (iteration: PromiseIteration) => void,
  mayWait = true,
): void {
  if (!plainGuardHolds(promise, context)) return;
  const attributes = new Map<string, Attribute>();
  for (const attribute of promise.attributes) attributes.set(attribute.name.text, attribute);
  const plan = collect(promise, context, bodies, mayWait).plan();
  iterate(plan, context, promise.position, (iterationContext) => {
    if (!context.state.budget.takeSteps(1)) return;
    runIteration(promise, attributes, iterationContext, execute);
  });
  if (context.state.budget.exhausted) context.state.budget.stoppedAt ??= promise.position;
}

/** Checks a guard without variables before iteration. Other guards are checked per iteration. */
function plainGuardHolds(promise: PolicyPromise, context: EvaluationContext): boolean {
  const { guard } = promise;
  if (context.unconditional || guard === undefined || hasReference(guard.text)) return true;
  return classHolds(guard.text, context, guard.position);
}

function collect(
  promise: PolicyPromise,
  context: EvaluationContext,
  bodies: BodyAttributes,
  mayWait: boolean,
): ReferenceCollector {
  const collector = new ReferenceCollector();
  if (promise.guard !== undefined) collector.addText(promise.guard.text, context, mayWait);
  collector.addText(promise.promiser.text, context, mayWait);
  if (promise.promisee !== undefined) collector.addValue(promise.promisee, context);
  for (const attribute of promise.attributes) {
    const isBody = bodies.has(attribute.name.text);
    collector.addValue(attribute.value, context, mayWait && !isBody);
    if (isBody) collectBody(attribute, context, collector);
  }
  return collector;
}

function collectBody(attribute: Attribute, context: EvaluationContext, collector: ReferenceCollector): void {
  const body = findBody(attribute.name.text, attribute.value, context);
  if (body === undefined || context.state.isLiteral(body)) return;
  const resolved = resolveBody(attribute.name.text, attribute.value, context);
  for (const inner of resolved?.attributes.values() ?? []) collector.addValue(inner.attribute.value, inner.context);
}

function runIteration(
  promise: PolicyPromise,
  attributes: ReadonlyMap<string, Attribute>,
  context: EvaluationContext,
  execute: (iteration: PromiseIteration) => void,
): void {
  const { guard } = promise;
  if (!context.unconditional && guard !== undefined && hasReference(guard.text)) {
    const text = expandText(guard.text, context);
    if (hasReference(text) || !classHolds(text, context, guard.position)) return;
  }
  const withAttribute = attributes.get("with");
  const withValue = withAttribute === undefined ? undefined : scalarText(withAttribute.value, context);
  const handled = withHandle({ ...context, promise }, attributes);
  const outer = withValue === undefined ? handled : withSpecial(handled, "with", withValue);
  const promiser = expandText(promise.promiser.text, outer);
  const inner = withSpecial(outer, "this.promiser", promiser);
  if (context.unconditional || conditionsHold(promise, attributes, inner))
    execute({ promise, promiser, attributes, context: inner });
}

function withHandle(context: EvaluationContext, attributes: ReadonlyMap<string, Attribute>): EvaluationContext {
  const handle = attributes.get("handle");
  const given = handle === undefined ? undefined : scalarText(handle.value, context);
  return given === undefined ? context : withSpecial(context, "this.handle", canonify(given));
}

function withSpecial(context: EvaluationContext, name: string, text: string): EvaluationContext {
  return { ...context, specials: withBinding(context.specials, name, text) };
}

function scalarText(value: Value, context: EvaluationContext): string | undefined {
  const evaluated = evaluateValue(value, context);
  return evaluated?.kind === "scalar" ? evaluated.text : undefined;
}

/**
 * As observed in CFEngine, an unresolved `if` skips the promise, but an unresolved `unless` runs it in the last pass.
 */
function conditionsHold(
  promise: PolicyPromise,
  attributes: ReadonlyMap<string, Attribute>,
  context: EvaluationContext,
): boolean {
  for (const { name, value } of promise.attributes)
    if ((name.text === "if" || name.text === "ifvarclass") && evaluateCondition(value, context) !== true) return false;
  const exception = attributes.get("unless");
  if (exception === undefined) return true;
  const result = evaluateCondition(exception.value, context);
  return result === undefined ? context.pass === passes : !result;
}

export function isCondition({ name }: Attribute): boolean {
  return name.text === "if" || name.text === "ifvarclass" || name.text === "unless";
}

/** Evaluates a class expression or call as a condition. Returns `undefined` if it contains an unresolved variable. */
export function evaluateCondition(value: Value, context: EvaluationContext): boolean | undefined {
  const result = value.kind === "call" ? evaluateCall(value, context) : evaluateValue(value, context);
  if (result === undefined || typeof result === "boolean") return result;
  if (result.kind !== "scalar" || hasReference(result.text)) return undefined;
  return classHolds(result.text, context, value.position);
}

export function tagsOf({ attributes, context }: PromiseIteration): readonly string[] {
  const meta = attributes.get("meta");
  const value = meta === undefined ? undefined : evaluateValue(meta.value, context);
  const own = value?.kind === "list" ? value.items : value?.kind === "scalar" ? [value.text] : [];
  return own.length === 0 ? promiseTags : [...promiseTags, ...own];
}

const promiseTags: readonly string[] = ["source=promise"];
