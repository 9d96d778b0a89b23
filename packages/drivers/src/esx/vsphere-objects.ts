import { attributeOf, childNamed, childrenNamed, newElement, textOf, type XmlElement } from "@berth/domain-xml";
import { faultOfTask, type VsphereFault } from "./vsphere-faults.ts";

export interface ManagedObject {
  readonly type: string;
  readonly id: string;
}

/** Properties of one object, by path such as `config.uuid`. An unset property is in neither map. */
export interface ObjectProperties {
  readonly object: ManagedObject;
  readonly properties: ReadonlyMap<string, XmlElement>;
  /** The fault for each property that the server could not read. The call itself still succeeds. */
  readonly missing: ReadonlyMap<string, VsphereFault>;
}

export function reference(name: string, { type, id }: ManagedObject): XmlElement {
  return newElement(name, { type }, [id]);
}

export function objectIn(element: XmlElement): ManagedObject {
  return { type: attributeOf(element, "type") ?? "", id: textOf(element) };
}

export function propertiesIn(found: XmlElement): ObjectProperties {
  const values = childrenNamed(found, "propSet").map(
    (property) => [textIn(property, "name"), childNamed(property, "val") ?? property] as const,
  );
  const faults = childrenNamed(found, "missingSet").map(
    (property) => [textIn(property, "path"), faultOfTask(childNamed(property, "fault") ?? property)] as const,
  );
  return { object: objectIn(childNamed(found, "obj") ?? found), properties: new Map(values), missing: new Map(faults) };
}

export function textIn(element: XmlElement, name: string): string {
  const child = childNamed(element, name);
  return child === undefined ? "" : textOf(child);
}

export function textAt({ properties }: ObjectProperties, path: string): string {
  const value = properties.get(path);
  return value === undefined ? "" : textOf(value);
}

/** vSphere escapes these characters in the names of all inventory objects. */
export const encodeName = (name: string) => name.replace(/[%/\\]/g, (sign) => `%${sign.charCodeAt(0).toString(16)}`);
export const nameOf = (found: ObjectProperties) =>
  textAt(found, "name").replace(/%(25|2f|5c)/gi, (_whole, code: string) =>
    String.fromCharCode(Number.parseInt(code, 16)),
  );
