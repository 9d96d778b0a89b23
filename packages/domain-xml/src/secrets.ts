/**
 * Secrets that libvirt reveals only on a read-write connection: display passwords, and cookies for network disks. They
 * belong only in definitions; no plan, report, log or page shows them.
 */

import type { XmlElement, XmlNode } from "./xml-tree.ts";

const secretAttributes: ReadonlySet<string> = new Set(["passwd", "passwdValidTo"]);

export function isSecretAttribute(name: string): boolean {
  return secretAttributes.has(name);
}

/** Includes an operator's own user data, although libvirt hides that from nobody. */
export function isSecretElement(name: string): boolean {
  return name === "cookie" || name === "setup:cloud-init";
}

/** Returns a definition without passwords and cookies, as libvirt reports it on a read-only connection. */
export function withoutSecretParts(element: XmlElement): XmlElement {
  const attributes = new Map([...element.attributes].filter(([name]) => !secretAttributes.has(name)));
  const children = element.children.flatMap((node): readonly XmlNode[] => {
    if (typeof node === "string") return [node];
    return node.name === "cookies" ? [] : [withoutSecretParts(node)];
  });
  return { ...element, attributes, children };
}

/** Whether libvirt may have omitted secrets on a read-only connection. May return false positives. */
export function mayHaveSecrets(xml: string): boolean {
  return xml.includes("<graphics") || /protocol=['"](?:https?|ftps?)['"]/.test(xml);
}
