/**
 * Finds the bundles that a body depends on: those whose variables it references or that define the classes in its
 * guards, transitively. A large policy builds its `inputs` from a few variables, and pre-evaluating all bundles for
 * each file would take longer than the evaluation itself. The analysis only matches words, so it may include extra
 * bundles but never misses one.
 */
import type { Attribute, Body, Bundle, Guard, Value } from "../syntax/ast.ts";

export function requiredBundles(bodies: readonly Body[], bundles: readonly Bundle[]): readonly Bundle[] {
  const byWord = new Map<string, Bundle[]>();
  const needed = new Set<Bundle>();
  for (const bundle of bundles) {
    for (const name of [bundle.name.text, ...definedClasses(bundle)]) {
      const known = byWord.get(name);
      if (known === undefined) byWord.set(name, [bundle]);
      else known.push(bundle);
    }
  }
  const pending: ReadonlySet<string>[] = bodies.map(({ attributes }) => wordsOf(attributes));
  const need = (bundle: Bundle) => {
    if (needed.has(bundle)) return;
    needed.add(bundle);
    pending.push(wordsOfBundle(bundle));
  };
  // A class name that contains a variable could expand to any name.
  for (const bundle of bundles) if (definedClasses(bundle).some((name) => name.includes("$"))) need(bundle);
  for (let words = pending.pop(); words !== undefined; words = pending.pop())
    for (const word of words) for (const bundle of byWord.get(word) ?? []) need(bundle);
  return bundles.filter((bundle) => needed.has(bundle));
}

function definedClasses({ bundleType, sections }: Bundle): readonly string[] {
  if (bundleType.text !== "common") return [];
  const classes = sections.filter(({ promiseType }) => promiseType.text === "classes");
  return classes.flatMap(({ promises }) => promises.map(({ promiser }) => promiser.text));
}

const bundleWords = new WeakMap<Bundle, ReadonlySet<string>>();

function wordsOfBundle(bundle: Bundle): ReadonlySet<string> {
  const known = bundleWords.get(bundle);
  if (known !== undefined) return known;
  const words = new Set<string>();
  for (const { promiseType, promises } of bundle.sections) {
    if (promiseType.text !== "vars" && promiseType.text !== "classes") continue;
    for (const { guard, promiser, attributes } of promises) {
      addWords(guard?.text ?? "", words);
      addWords(promiser.text, words);
      for (const word of wordsOf(attributes)) words.add(word);
    }
  }
  bundleWords.set(bundle, words);
  return words;
}

function wordsOf(attributes: readonly (Attribute & { readonly guard?: Guard })[]): ReadonlySet<string> {
  const words = new Set<string>();
  for (const { guard, value } of attributes) {
    addWords(guard?.text ?? "", words);
    addValue(value, words);
  }
  return words;
}

function addValue(value: Value, words: Set<string>): void {
  if (value.kind === "list") for (const element of value.elements) addValue(element, words);
  else if (value.kind === "call") for (const argument of value.args) addValue(argument, words);
  else addWords(value.kind === "variable" ? value.name : value.text, words);
}

function addWords(text: string, words: Set<string>): void {
  for (const [word] of text.matchAll(/\w+/g)) words.add(word);
}
