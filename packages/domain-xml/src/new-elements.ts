import type { ElementPair } from "./element-identity.ts";
import type { XmlElement, XmlNode } from "./xml-tree.ts";

export interface Insertion {
  readonly element: XmlElement;
  /** The existing child before which the element is inserted; `undefined` appends it. */
  readonly before: XmlElement | undefined;
}

/** Policy order can matter: the first serial port is the guest's console. */
export function nextOfKind(pairs: readonly ElementPair[], index: number): XmlElement | undefined {
  const name = pairs[index]?.wanted.name;
  const later = pairs.slice(index + 1);
  return later.find(({ wanted, observed }) => wanted.name === name && observed !== undefined)?.observed;
}

export function withInsertions(
  children: readonly XmlNode[],
  added: readonly Insertion[],
  replaced: ReadonlyMap<XmlNode, XmlElement>,
): readonly XmlNode[] {
  const comingBefore = (node: XmlNode | undefined) =>
    added.flatMap(({ element, before }) => (before === node ? [element] : []));
  const all = children.flatMap((node): XmlNode[] => [...comingBefore(node), replaced.get(node) ?? node]);
  return [...all, ...comingBefore(undefined)];
}

/** A new element's prefix may need these declarations, and libvirt drops elements without a namespace. */
export function withNamespaces(definition: XmlElement, from: XmlElement): XmlElement {
  const missing = [...from.attributes].filter(
    ([name]) => name.startsWith("xmlns:") && !definition.attributes.has(name),
  );
  if (missing.length === 0) return definition;
  return { ...definition, attributes: new Map([...definition.attributes, ...missing]) };
}
