/** Maximum document length. libvirt's own limit for domain XML is 4 MiB, but real definitions are a few KiB. */
export const xmlLengthMax = 1 << 20;
/** Maximum nesting depth. libvirt's elements nest at most 8 deep, but metadata may nest deeper. */
export const xmlDepthMax = 64;

/** An immutable element. Edits create new elements and share the unchanged ones. */
export interface XmlElement {
  readonly name: string;
  readonly attributes: ReadonlyMap<string, string>;
  readonly children: readonly XmlNode[];
  /** Offset of the element's `<` in UTF-16 code units, or -1 if unknown. */
  readonly offset: number;
}

export type XmlNode = XmlElement | string;

const noAttributes: ReadonlyMap<string, string> = new Map();

export function newElement(
  name: string,
  attributes: Readonly<Record<string, string | undefined>> = {},
  children: readonly (XmlNode | undefined)[] = [],
): XmlElement {
  const stated = Object.entries(attributes).filter((entry): entry is [string, string] => entry[1] !== undefined);
  return {
    name,
    attributes: stated.length === 0 ? noAttributes : new Map(stated),
    children: children.filter((node) => node !== undefined),
    offset: -1,
  };
}

export function elementsOf(element: XmlElement): XmlElement[] {
  return element.children.filter((node) => typeof node !== "string");
}

export function childNamed(element: XmlElement, name: string): XmlElement | undefined {
  for (const node of element.children) {
    if (typeof node !== "string" && node.name === name) return node;
  }
  return undefined;
}

export function childrenNamed(element: XmlElement, name: string): XmlElement[] {
  return element.children.filter((node): node is XmlElement => typeof node !== "string" && node.name === name);
}

/** Follows a path of child names, taking the first match at each level, as in `descend(domain, "os", "type")`. */
export function descend(element: XmlElement, ...names: readonly string[]): XmlElement | undefined {
  let at: XmlElement | undefined = element;
  for (const name of names) {
    if (at === undefined) return undefined;
    at = childNamed(at, name);
  }
  return at;
}

export function textOf(element: XmlElement): string {
  const [only] = element.children;
  if (only === undefined) return "";
  if (element.children.length === 1 && typeof only === "string") return only.trim();
  return element.children
    .filter((node) => typeof node === "string")
    .join("")
    .trim();
}

export function attributeOf(element: XmlElement, name: string): string | undefined {
  return element.attributes.get(name);
}

export function withAttribute(element: XmlElement, name: string, value: string | undefined): XmlElement {
  const attributes = new Map(element.attributes);
  if (value === undefined) attributes.delete(name);
  else attributes.set(name, value);
  return { ...element, attributes };
}

/** Returns a copy in which `child` replaces the first child of the same name, or is appended if there is none. */
export function withChild(element: XmlElement, child: XmlElement): XmlElement {
  const at = element.children.findIndex((node) => typeof node !== "string" && node.name === child.name);
  if (at < 0) return { ...element, children: [...element.children, child] };
  return { ...element, children: element.children.with(at, child) };
}

export function withoutChildren(element: XmlElement, name: string): XmlElement {
  return { ...element, children: element.children.filter((node) => typeof node === "string" || node.name !== name) };
}

export function withText(element: XmlElement, text: string): XmlElement {
  return { ...element, children: text === "" ? [] : [text] };
}
