import { elementsOf, type XmlElement } from "./xml-tree.ts";

const texts = new WeakMap<XmlElement, string>();

/** Serializes an element canonically, independently of the order of its attributes. */
export function outlineOf(element: XmlElement): string {
  const known = texts.get(element);
  if (known !== undefined) return known;
  const attributes = [...element.attributes].filter(([name]) => !name.startsWith("xmlns")).sort();
  const isLeaf = elementsOf(element).length === 0;
  const inside = element.children.map((node) => {
    return typeof node !== "string" ? outlineOf(node) : isLeaf ? JSON.stringify(node.trim()) : "";
  });
  const text = JSON.stringify([element.name, attributes]) + inside.join("");
  texts.set(element, `(${text})`);
  return `(${text})`;
}

/** Ignores attribute order, namespace declarations and surrounding whitespace. */
export function isEqual(left: XmlElement | undefined, right: XmlElement | undefined): boolean {
  return left === right || (left !== undefined && right !== undefined && outlineOf(left) === outlineOf(right));
}
