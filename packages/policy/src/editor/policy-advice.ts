import { guestAttributes } from "@berth/model";
import { functionDoc } from "../functions/function-docs.ts";
import { functionTable } from "../functions/function-table.ts";
import type { PolicyFunction } from "../functions/function-types.ts";
import { metaTags } from "../guest-environments/meta-tags.ts";
import { systemVariableTable } from "../hard-classes/system-variable-rows.ts";
import {
  type AttributeTable,
  bodyAttributesOf,
  bodyTypeDoc,
  bodyTypes,
  bundleTypes,
  controlAttributesOf,
  controlTypes,
  type KnownAttribute,
  promiseAttributesOf,
  promiseTypeDoc,
  promiseTypesOf,
} from "../language/language-names.ts";
import { type DefinedName, headingOf } from "./policy-names.ts";
import type { PolicyPlace } from "./policy-place.ts";

export interface PolicyKnowledge {
  readonly names: readonly DefinedName[];
  /** Formatted value of each variable, by qualified name. */
  readonly variables: ReadonlyMap<string, string>;
}

export interface Suggestion {
  readonly label: string;
  readonly kind: "keyword" | "type" | "attribute" | "word" | "function" | "body" | "bundle" | "variable";
  readonly detail?: string;
  readonly doc?: string;
  /** Text to insert, if it differs from the label. */
  readonly text?: string;
}

export interface Meaning {
  /** The declaration or usage in policy syntax. */
  readonly code: string;
  readonly doc: string;
}

/** Returns all completions that are valid at the cursor. The editor filters them by the typed prefix. */
export function suggestionsAt(place: PolicyPlace, known: PolicyKnowledge): readonly Suggestion[] {
  if (place.variable !== undefined) return variablesFor(place, known);
  if (!place.inBlock) return headingWords(place);
  if (isGuestTag(place))
    return [...metaTags].map(([tag, [detail, doc]]) => ({ label: `${tag}=`, kind: "word", detail, doc }));
  if (place.attribute !== undefined) return valuesFor(place, known);
  if (place.inString) return [];
  if (place.block === "body" || place.inPromise) return attributesFor(place);
  const types = [...promiseTypesOf(place.blockType ?? "")];
  return types.map((label) => ({ label, kind: "type", text: `${label}:`, ...docOf(promiseTypeDoc(label)) }));
}

function isGuestTag({ promiseType, attribute, inString }: PolicyPlace): boolean {
  return promiseType === "guest_environments" && attribute === "meta" && inString;
}

function tagMeaning(word: string): Meaning | undefined {
  const [takes, doc] = metaTags.get(word.split("=")[0]?.trim() ?? "") ?? [];
  return doc === undefined ? undefined : { code: `"${word}"`, doc: `${doc} It takes ${takes}.` };
}

function headingWords(place: PolicyPlace): readonly Suggestion[] {
  const words = wordsOfHeading(place);
  return words.map((label) => ({ label, kind: "keyword", ...docOf(bodyTypeDoc(label, false)) }));
}

/** Suggests first the kind of block, then its type. The only name suggested is `control`. */
function wordsOfHeading({ block = "", blockType }: PolicyPlace): readonly string[] {
  const types = headingTypes.get(block);
  if (types === undefined) return [...headingTypes.keys()];
  if (blockType === undefined) return types;
  return block === "body" && controlTypes.includes(blockType) ? ["control"] : [];
}

const headingTypes: ReadonlyMap<string, readonly string[]> = new Map([
  ["bundle", bundleTypes],
  ["body", [...new Set([...bodyTypes, ...controlTypes])]],
  ["promise", ["agent"]],
]);

function docOf(doc: string | undefined): { readonly doc?: string } {
  return doc === undefined ? {} : { doc };
}

function tableFor({ block, blockType = "", blockName, promiseType = "" }: PolicyPlace): AttributeTable | undefined {
  if (block !== "body") return promiseAttributesOf(promiseType);
  return blockName === "control" ? controlAttributesOf(blockType) : bodyAttributesOf(blockType);
}

function attributesFor(place: PolicyPlace): readonly Suggestion[] {
  return [...(tableFor(place) ?? [])]
    .filter(([name, { removed }]) => !removed && (name === place.word || !place.given.includes(name)))
    .map(([label, { doc }]) => ({ label, kind: "attribute", doc, text: `${label} => ` }));
}

function valuesFor(place: PolicyPlace, { names }: PolicyKnowledge): readonly Suggestion[] {
  const attribute = place.attribute ?? "";
  const known = tableFor(place)?.get(attribute);
  const words = wordsOf(attribute, known).map(
    (label): Suggestion => ({ label, kind: "word", text: place.inString ? label : `"${label}"` }),
  );
  if (place.inString || words.length > 0) return words;
  if (known?.shape === "body" || known?.shape === "bundle") {
    const type = attribute === "inherit_from" ? place.blockType : attribute;
    return names
      .filter((each) =>
        known.shape === "bundle" ? each.what === "bundle" : each.what === "body" && each.type === type,
      )
      .map((each) => ({ label: each.name, kind: each.what, detail: headingOf(each) }));
  }
  return [...functionTable].map(([label, called]) => {
    return { label, kind: "function", detail: signatureOf(label, called), ...docOf(functionDoc(label)) };
  });
}

function wordsOf(name: string, known: KnownAttribute | undefined): readonly string[] {
  if (known?.rule?.kind === "words") return known.rule.words;
  return guestAttributes.find((attribute) => attribute.name === name)?.options ?? [];
}

function variablesFor({ blockName = "" }: PolicyPlace, { variables }: PolicyKnowledge): readonly Suggestion[] {
  const own = `default:${blockName}.`;
  return [...variables].map(([name, value]) => {
    const label = name.startsWith(own) ? name.slice(own.length) : name.replace(/^default:/, "");
    return { label, kind: "variable", detail: shortened(value), ...docOf(systemVariableDoc(label)) };
  });
}

/** Accepts names such as `sys.os` or `sys.ipv4[eth0]`. Includes the reason if Berth leaves the variable undefined. */
function systemVariableDoc(name: string): string | undefined {
  const own = /^sys\.(\w+)/.exec(name)?.[1] ?? "";
  const row = systemVariableTable.get(own);
  if (row === undefined) return undefined;
  return "absent" in row ? `${row.doc} It has no value here: ${row.absent}.` : row.doc;
}

function shortened(text: string): string {
  return text.length > detailMax ? `${text.slice(0, detailMax)}...` : text;
}

const detailMax = 200;

/** Formats a signature such as `canonify(string)`. Optional parameters appear in brackets. */
export function signatureOf(name: string, { parameters, optional = 0, variadic }: PolicyFunction): string {
  const requiredCount = parameters.length - optional;
  const shown = parameters.map((parameter, index) => (index < requiredCount ? parameter.name : `[${parameter.name}]`));
  return `${name}(${[...shown, ...(variadic === true ? ["..."] : [])].join(", ")})`;
}

/** Returns the hover text for the word at the cursor, or undefined if the word is unknown. */
export function meaningAt(place: PolicyPlace, known: PolicyKnowledge): Meaning | undefined {
  if (place.variable !== undefined) return variableMeaning(place, known);
  return isGuestTag(place) ? tagMeaning(place.word) : wordMeaning(place, known);
}

function wordMeaning(place: PolicyPlace, known: PolicyKnowledge): Meaning | undefined {
  const { word, attribute } = place;
  const table = tableFor(place);
  const own = attribute === undefined ? table?.get(word) : undefined;
  if (own !== undefined) return { code: `${word} => ${valueShape(word, own)}`, doc: own.doc };
  const named = definitionsAt(place, known)[0];
  if (named !== undefined)
    return { code: headingOf(named), doc: `Defined in ${named.position.file}, line ${named.position.line}.` };
  const called = attribute === undefined || place.inString ? undefined : functionTable.get(word);
  if (called !== undefined)
    return { code: `${signatureOf(word, called)}: ${called.returns}`, doc: functionMeaning(word, called) };
  const typeDoc = place.inBlock && attribute === undefined ? promiseTypeDoc(word) : undefined;
  if (typeDoc !== undefined) return { code: `${word}:`, doc: typeDoc };
  const bodyDoc = place.block === "body" && !place.inBlock ? bodyTypeDoc(word, false) : undefined;
  return bodyDoc === undefined ? undefined : { code: `body ${word}`, doc: bodyDoc };
}

function functionMeaning(name: string, { absent }: PolicyFunction): string {
  const doc = functionDoc(name) ?? "";
  return absent === undefined ? doc : `${doc} Not implemented: ${absent}.`;
}

function valueShape(name: string, known: KnownAttribute): string {
  const words = wordsOf(name, known).map((word) => `"${word}"`);
  if (words.length > 0) return known.shape === "list" ? `{ ${words.join(", ")} }` : words.join(" | ");
  return { scalar: '"..."', list: "{ ... }", container: "data", body: "body", bundle: "bundle", any: '"..."' }[
    known.shape
  ];
}

function variableMeaning({ word, blockName = "" }: PolicyPlace, { variables }: PolicyKnowledge) {
  const names = [word, `default:${word}`, `default:${blockName}.${word}`];
  const value = names.map((name) => variables.get(name)).find((found) => found !== undefined);
  const here = value === undefined ? undefined : `On this host: ${shortened(value)}`;
  const doc = [systemVariableDoc(word), here].filter((part) => part !== undefined).join(" ");
  return doc === "" ? undefined : { code: `$(${word})`, doc };
}

/** Returns the definitions of the bundle or body named at the cursor. An ambiguous name has several. */
export function definitionsAt(place: PolicyPlace, { names }: PolicyKnowledge): readonly DefinedName[] {
  const attribute = place.attribute ?? "";
  const shape = tableFor(place)?.get(attribute)?.shape;
  const isSequence = attribute === "bundlesequence";
  if (shape !== "body" && shape !== "bundle" && !isSequence) return [];
  const bare = place.word.slice(place.word.indexOf(":") + 1);
  const type = attribute === "inherit_from" ? place.blockType : attribute;
  return names.filter(
    (each) =>
      each.name === bare && (shape === "body" ? each.what === "body" && each.type === type : each.what === "bundle"),
  );
}
