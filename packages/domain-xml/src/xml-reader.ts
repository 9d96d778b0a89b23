/**
 * Parses thousands of XML documents quickly, although the underlying parser takes milliseconds for each.
 *
 * A host's definitions are similar: guests from one template differ in names, addresses and paths, but not in markup. A
 * document is therefore split into its values and its *shape*, in which each plain attribute value and plain text run
 * is replaced by a numbered placeholder. fast-xml-parser parses each shape once, and the resulting tree is filled with
 * each document's values. A shape is used only if every placeholder appears exactly once in the parse result, as a
 * whole attribute or text, or in a comment. Otherwise the split was wrong, and the document is parsed directly.
 *
 * A malformed document is always parsed directly, so that its error has the right position.
 */
import { forbiddenCharacterAt } from "./xml-entities.ts";
import { parseDocument } from "./xml-parser.ts";
import { positionOf, XmlError, type XmlProblem } from "./xml-problem.ts";
import { type XmlElement, type XmlNode, xmlLengthMax } from "./xml-tree.ts";

export type XmlParse =
  | { readonly ok: true; readonly root: XmlElement }
  | { readonly ok: false; readonly problem: XmlProblem };

/** Parses a document with one root element. Offsets in the tree are -1. Never throws. */
export function parseXml(text: string): XmlParse {
  if (text.length <= xmlLengthMax) {
    const root = readByShape(text);
    if (root !== undefined) return { ok: true, root };
  }
  return parseXmlWithOffsets(text);
}

/** Like {@link parseXml}, but without the shape cache: slower, and each element has its offset. Never throws. */
export function parseXmlWithOffsets(text: string): XmlParse {
  try {
    if (text.length > xmlLengthMax) {
      const message = `The XML has ${text.length} characters; the limit is ${xmlLengthMax}.`;
      throw new XmlError("XML_TOO_LARGE", message, 0);
    }
    return { ok: true, root: parseDocument(text) };
  } catch (error) {
    if (!(error instanceof XmlError)) throw error;
    const { code, message, offset } = error;
    return { ok: false, problem: { code, message, offset, ...positionOf(text, offset) } };
  }
}

/** An attribute value or text in a shape: a literal string, or the index of a value. */
type Slot = string | number;

interface ShapeElement {
  readonly name: string;
  readonly attributeNames: readonly string[];
  readonly attributeSlots: readonly Slot[];
  readonly children: readonly (ShapeElement | Slot)[];
}

/** `undefined` means that documents of this shape must be parsed directly. */
type Shape = ShapeElement | undefined;

// Placeholders are single characters from the Unicode private use area, which libvirt XML does not contain.
const placeholderFirst = 0xe000;
const placeholdersMax = 0xf8ff - placeholderFirst + 1;
const privateUse = /[\ue000-\uf8ff]/;
const plainValue = /='([^'<&\t\r\n]*)'|="([^"<&\t\r\n]*)"|>([^<>&\r]*[^<>&\s][^<>&\r]*)(?=<)/g;

/** Cache of parsed shapes. A host has a few dozen; the cache is cleared when it reaches `shapesMax`. */
const shapes = new Map<string, Shape>();
const shapesMax = 1024;
const shapeLengthMax = 64 * 1024;

function readByShape(text: string): XmlElement | undefined {
  if (text.length > shapeLengthMax || privateUse.test(text) || forbiddenCharacterAt(text) >= 0) return undefined;
  const values: string[] = [];
  const shapeText = text.replace(plainValue, (_whole, single?: string, double?: string, run?: string) => {
    const placeholder = String.fromCharCode(placeholderFirst + values.length);
    values.push(single ?? double ?? run ?? "");
    return run === undefined ? `='${placeholder}'` : `>${placeholder}`;
  });
  if (values.length > placeholdersMax) return undefined;
  const cached = shapes.get(shapeText);
  if (cached !== undefined) return filled(cached, values);
  if (shapes.has(shapeText)) return undefined;
  const shape = parseShape(shapeText, values.length);
  if (shapes.size >= shapesMax) shapes.clear();
  shapes.set(shapeText, shape);
  return shape === undefined ? undefined : filled(shape, values);
}

function parseShape(shapeText: string, count: number): Shape {
  const occurrences = new Array<number>(count).fill(0);
  try {
    const root = parseDocument(shapeText, (ignored) => {
      for (const character of ignored) countOccurrence(occurrences, character);
    });
    const shape = shapeOf(root, occurrences);
    return occurrences.every((times) => times === 1) ? shape : undefined;
  } catch (error) {
    if (!(error instanceof XmlError)) throw error;
    return undefined;
  }
}

function countOccurrence(occurrences: number[], character: string): void {
  const index = character.charCodeAt(0) - placeholderFirst;
  if (index >= 0 && index < occurrences.length) occurrences[index] = (occurrences[index] ?? 0) + 1;
}

function shapeOf(element: XmlElement, occurrences: number[]): ShapeElement {
  return {
    name: element.name,
    attributeNames: [...element.attributes.keys()],
    attributeSlots: [...element.attributes.values()].map((value) => slotOf(value, occurrences)),
    children: element.children.map((node) =>
      typeof node === "string" ? slotOf(node, occurrences) : shapeOf(node, occurrences),
    ),
  };
}

function slotOf(value: string, occurrences: number[]): Slot {
  const index = value.charCodeAt(0) - placeholderFirst;
  if (value.length !== 1 || index < 0 || index >= occurrences.length) return value;
  countOccurrence(occurrences, value);
  return index;
}

const noAttributes: ReadonlyMap<string, string> = new Map();
const noChildren: readonly XmlNode[] = [];

function filled(shape: ShapeElement, values: readonly string[]): XmlElement {
  const { name, attributeNames, attributeSlots, children } = shape;
  let attributes = noAttributes;
  if (attributeNames.length > 0) {
    const stated = new Map<string, string>();
    // This runs for every element of every guest, so it avoids allocating a pair per attribute.
    attributeNames.forEach((attribute, index) => {
      stated.set(attribute, slotValue(attributeSlots[index], values));
    });
    attributes = stated;
  }
  if (children.length === 0) return { name, attributes, children: noChildren, offset: -1 };
  const nodes = children.map((child) => (typeof child === "object" ? filled(child, values) : slotValue(child, values)));
  return { name, attributes, children: nodes, offset: -1 };
}

function slotValue(slot: Slot | undefined, values: readonly string[]): string {
  return typeof slot === "number" ? (values[slot] ?? "") : (slot ?? "");
}
