import { parseInteger } from "../functions/number-text.ts";
import { canonify } from "../hard-classes/canonify.ts";
import { hostNames } from "../hard-classes/hard-classes.ts";
import type { Attribute, Value } from "../syntax/ast.ts";
import { classHolds } from "./class-holds.ts";
import { evaluateValue } from "./evaluate-value.ts";
import { conditionAnswer, type PromiseRound, tagsOf } from "./run-promise.ts";
import { hasReference } from "./text-template.ts";

/**
 * Runs a `classes` promise. `dist` and `select_class` choose one of several classes. CFEngine chooses randomly for
 * `dist`; Berth derives both choices from the host name, so that they are stable.
 *
 * @returns the classes that were defined
 */
export function runClass(round: PromiseRound): readonly string[] {
  const { promiser } = round;
  if (promiser === "" || hasReference(promiser)) return [];
  const name = canonify(promiser);
  // As observed in CFEngine, `select_class` chooses only once.
  const { state, bundle, classes } = round.context;
  if (round.attributes.has("select_class") && state.classes.isSet(name, bundle.namespace, classes)) return [];
  const decided = decide(round, name);
  for (const chosen of decided) defineClass(round, chosen);
  return decided;
}

function defineClass(round: PromiseRound, name: string): void {
  const { context, attributes } = round;
  const scope = attributes.get("scope");
  const value = scope === undefined ? undefined : evaluateValue(scope.value, context);
  const wanted =
    value?.kind === "scalar" ? value.text : context.bundle.bundleType.text === "common" ? "namespace" : "bundle";
  if (wanted === "namespace") context.state.classes.define(name, context.bundle.namespace, tagsOf(round));
  else context.classes.add(name, tagsOf(round));
}

type Decision = (attribute: Attribute, round: PromiseRound, name: string) => readonly string[];

const decisions: Readonly<Record<string, Decision>> = {
  expression: (attribute, round, name) => (conditionAnswer(attribute.value, round.context) === true ? [name] : []),
  // As observed in CFEngine, `not` defines no class for a call that is unresolved.
  not: ({ value }, { context }, name) => {
    const answer = conditionAnswer(value, context);
    return answer === true || (answer === undefined && value.kind === "call") ? [] : [name];
  },
  and: (attribute, round, name) => (answers(attribute, round).every((answer) => answer) ? [name] : []),
  or: (attribute, round, name) => (answers(attribute, round).some((answer) => answer) ? [name] : []),
  xor: (attribute, round, name) =>
    answers(attribute, round).filter((answer) => answer).length % 2 === 1 ? [name] : [],
  dist: chooseByShare,
  select_class: chooseOne,
};

function decide(round: PromiseRound, name: string): readonly string[] {
  for (const [key, decision] of Object.entries(decisions)) {
    const attribute = round.attributes.get(key);
    if (attribute !== undefined) return decision(attribute, round, name);
  }
  return [name];
}

/** Evaluates each element as a condition. An element with an unresolved variable is false. */
function answers(attribute: Attribute, round: PromiseRound): readonly boolean[] {
  return elementsOf(attribute.value).flatMap((element) => elementAnswers(element, round));
}

function elementsOf(value: Value): readonly Value[] {
  return value.kind === "list" ? value.elements : [value];
}

function elementAnswers(element: Value, round: PromiseRound): readonly boolean[] {
  if (element.kind !== "variable" && element.kind !== "string")
    return [conditionAnswer(element, round.context) === true];
  return texts(element, round).map(
    (text) => !hasReference(text) && !text.startsWith("@") && classHolds(text, round.context, element.position),
  );
}

function texts(value: Value, round: PromiseRound): readonly string[] {
  const whole: Value = value.kind === "list" ? value : { kind: "list", position: value.position, elements: [value] };
  const evaluated = evaluateValue(whole, round.context);
  return evaluated?.kind === "list" ? evaluated.items : [];
}

/** `dist => { "10", "30" }` on `x` defines `x`, and either `x_10` or `x_30` in that ratio. */
function chooseByShare(attribute: Attribute, round: PromiseRound, name: string): readonly string[] {
  const shares = texts(attribute.value, round).map((text) => ({ text, share: parseInteger(text)?.value ?? 0 }));
  const total = shares.reduce((sum, { share }) => sum + share, 0);
  let point = total === 0 ? 0 : (hostNumber(round, name) % 1_000_003) % total;
  for (const { text, share } of shares) {
    if (point < share) return [name, canonify(`${name}_${text}`)];
    point -= share;
  }
  return [];
}

function chooseOne(attribute: Attribute, round: PromiseRound, name: string): readonly string[] {
  const choices = texts(attribute.value, round).filter((item) => !item.startsWith("@"));
  const doubt = {
    what: "select_class, which may choose a different class than in cf-agent",
    position: attribute.position,
  };
  if (choices.length > 1) for (const choice of choices) round.context.state.doubts.classes.set(canonify(choice), doubt);
  const chosen = choices[hostNumber(round, name) % Math.max(1, choices.length)];
  return chosen === undefined || hasReference(chosen) ? [] : [name, canonify(chosen)];
}

/** FNV-1a hash of the host name and class name, which is evenly distributed across hosts and stable on each. */
function hostNumber(round: PromiseRound, name: string): number {
  let hash = 0x811c9dc5;
  for (const character of `${hostNames(round.context.state.facts).fqhost}/${name}`) {
    hash = Math.imul(hash ^ (character.codePointAt(0) ?? 0), 0x01000193) >>> 0;
  }
  return hash;
}
