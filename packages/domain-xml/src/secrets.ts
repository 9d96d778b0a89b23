/**
 * What libvirt shows only to those who may change things: passwords of displays, and cookies with which a disk is fetched. They
 * belong into definitions and nowhere else: no plan, report, journal or page shows one.
 */

import type { XmlElement, XmlNode } from "./xml-tree.ts";

/** Attributes that are secrets, or say how long one holds. */
const secretAttributes: ReadonlySet<string> = new Set(["passwd", "passwdValidTo"]);

/** Whether a value of this attribute is never told. */
export function isSecretAttribute(name: string): boolean {
  return secretAttributes.has(name);
}

/** Whether this element's text is never told. */
export function isSecretElement(name: string): boolean {
  return name === "cookie";
}

/** A definition as libvirt tells it to those who may only read: without passwords and cookies. */
export function withoutSecretParts(element: XmlElement): XmlElement {
  const attributes = new Map([...element.attributes].filter(([name]) => !secretAttributes.has(name)));
  const children = element.children.flatMap((node): readonly XmlNode[] => {
    if (typeof node === "string") return [node];
    return node.name === "cookies" ? [] : [withoutSecretParts(node)];
  });
  return { ...element, attributes, children };
}

/** Whether a definition as it is told to readers may have secrets that were left out. May be true where there are none. */
export function mayHaveSecrets(xml: string): boolean {
  return xml.includes("<graphics") || /protocol=['"](?:https?|ftps?)['"]/.test(xml);
}
