import { parseInteger } from "../functions/number-text.ts";
import { canonify } from "../hard-classes/canonify.ts";
import { hostNames } from "../hard-classes/hard-classes.ts";
import type { Attribute, Value } from "../syntax/ast.ts";
import { classHolds } from "./class-holds.ts";
import { evaluateValue } from "./evaluate-value.ts";
import { evaluateCondition, type PromiseIteration, tagsOf } from "./run-promise.ts";
import { hasReference } from "./text-template.ts";

/**
 * Runs a `classes` promise. `dist` and `select_class` choose one of several classes. CFEngine chooses randomly for
 * `dist`; Berth derives both choices from the host name, so that they are stable.
 *
 * @returns the classes that were defined
 */
export function runClass(iteration: PromiseIteration): readonly string[] {
  const { promiser } = iteration;
  if (promiser === "" || hasReference(promiser)) return [];
  const name = canonify(promiser);
  // As observed in CFEngine, `select_class` chooses only once.
  const { state, bundle, classes } = iteration.context;
  if (iteration.attributes.has("select_class") && state.classes.isSet(name, bundle.namespace, classes)) return [];
  const decided = decide(iteration, name);
  for (const chosen of decided) defineClass(iteration, chosen);
  return decided;
}

function defineClass(iteration: PromiseIteration, name: string): void {
  const { context, attributes } = iteration;
  const scope = attributes.get("scope");
  const value = scope === undefined ? undefined : evaluateValue(scope.value, context);
  const wanted =
    value?.kind === "scalar" ? value.text : context.bundle.bundleType.text === "common" ? "namespace" : "bundle";
  if (wanted === "namespace") context.state.classes.define(name, context.bundle.namespace, tagsOf(iteration));
  else context.classes.add(name, tagsOf(iteration));
}

type Decision = (attribute: Attribute, iteration: PromiseIteration, name: string) => readonly string[];

const decisions: Readonly<Record<string, Decision>> = {
  expression: (attribute, iteration, name) =>
    evaluateCondition(attribute.value, iteration.context) === true ? [name] : [],
  // As observed in CFEngine, `not` defines no class for a call that is unresolved.
  not: ({ value }, { context }, name) => {
    const result = evaluateCondition(value, context);
    return result === true || (result === undefined && value.kind === "call") ? [] : [name];
  },
  and: (attribute, iteration, name) => (evaluateElements(attribute, iteration).every((result) => result) ? [name] : []),
  or: (attribute, iteration, name) => (evaluateElements(attribute, iteration).some((result) => result) ? [name] : []),
  xor: (attribute, iteration, name) =>
    evaluateElements(attribute, iteration).filter((result) => result).length % 2 === 1 ? [name] : [],
  dist: chooseByShare,
  select_class: chooseOne,
};

function decide(iteration: PromiseIteration, name: string): readonly string[] {
  for (const [key, decision] of Object.entries(decisions)) {
    const attribute = iteration.attributes.get(key);
    if (attribute !== undefined) return decision(attribute, iteration, name);
  }
  return [name];
}

/** Evaluates each element as a condition. An element with an unresolved variable is false. */
function evaluateElements(attribute: Attribute, iteration: PromiseIteration): readonly boolean[] {
  return elementsOf(attribute.value).flatMap((element) => evaluateElement(element, iteration));
}

function elementsOf(value: Value): readonly Value[] {
  return value.kind === "list" ? value.elements : [value];
}

function evaluateElement(element: Value, iteration: PromiseIteration): readonly boolean[] {
  if (element.kind !== "variable" && element.kind !== "string")
    return [evaluateCondition(element, iteration.context) === true];
  return texts(element, iteration).map(
    (text) => !hasReference(text) && !text.startsWith("@") && classHolds(text, iteration.context, element.position),
  );
}

function texts(value: Value, iteration: PromiseIteration): readonly string[] {
  const whole: Value = value.kind === "list" ? value : { kind: "list", position: value.position, elements: [value] };
  const evaluated = evaluateValue(whole, iteration.context);
  return evaluated?.kind === "list" ? evaluated.items : [];
}

/** `dist => { "10", "30" }` on `x` defines `x`, and either `x_10` or `x_30` in that ratio. */
function chooseByShare(attribute: Attribute, iteration: PromiseIteration, name: string): readonly string[] {
  const shares = texts(attribute.value, iteration).map((text) => ({ text, share: parseInteger(text)?.value ?? 0 }));
  const total = shares.reduce((sum, { share }) => sum + share, 0);
  let point = total === 0 ? 0 : (hostHash(iteration, name) % 1_000_003) % total;
  for (const { text, share } of shares) {
    if (point < share) return [name, canonify(`${name}_${text}`)];
    point -= share;
  }
  return [];
}

function chooseOne(attribute: Attribute, iteration: PromiseIteration, name: string): readonly string[] {
  const choices = texts(attribute.value, iteration).filter((item) => !item.startsWith("@"));
  const uncertainty = {
    what: "select_class, which may choose a different class than in cf-agent",
    position: attribute.position,
  };
  if (choices.length > 1)
    for (const choice of choices) iteration.context.state.uncertainties.classes.set(canonify(choice), uncertainty);
  const chosen = choices[hostHash(iteration, name) % Math.max(1, choices.length)];
  return chosen === undefined || hasReference(chosen) ? [] : [name, canonify(chosen)];
}

/** FNV-1a hash of the host name and class name, which is evenly distributed across hosts and stable on each. */
function hostHash(iteration: PromiseIteration, name: string): number {
  let hash = 0x811c9dc5;
  for (const character of `${hostNames(iteration.context.state.facts).fqhost}/${name}`) {
    hash = Math.imul(hash ^ (character.codePointAt(0) ?? 0), 0x01000193) >>> 0;
  }
  return hash;
}
