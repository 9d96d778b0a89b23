import { type LiveCall, liveContainers, sameAttribute } from "./element-kinds.ts";
import { attributeOf, childNamed, newElement, withAttribute, withoutChildren, type XmlElement } from "./xml-tree.ts";

export interface Difference {
  /** The changed element or attribute, such as `devices/disk[vda]/source@file`. `@type` is an attribute of the root. */
  readonly path: string;
  readonly wanted: string | undefined;
  readonly observed: string | undefined;
  /** The live change that may apply this difference. All differences of one device share the same object. */
  readonly part?: PartChange;
}

/** A live change of one part of a running guest, such as a device or a title. */
export interface PartChange {
  readonly call: LiveCall;
  readonly how: "attach" | "detach" | "update";
  readonly element: XmlElement;
}

export interface DefinitionEdit {
  readonly definition: XmlElement;
  readonly differences: readonly Difference[];
}

export interface EditVersions {
  /** The previous version; `undefined` for a new element. */
  readonly from: XmlElement | undefined;
  readonly to: XmlElement;
  /** The version to which the changes are applied. */
  readonly onto: XmlElement;
  /** The element as policy states it, before normalization. `statedBefore` is the same for the previous policy. */
  readonly stated: XmlElement | undefined;
  readonly statedBefore?: XmlElement | undefined;
}

/**
 * Which differences a merge applies:
 * - `changes`: everything that differs between `from` and `to`.
 * - `stated`: everything that policy states and the definition has differently; the rest belongs to the operator.
 * - `owned`: as `stated`, and a network's lists lose the entries that policy does not state.
 * - `running`: as `changes`, but `onto` is the live definition. libvirt rewrites many values there, so every change
 *   that it does not have yet counts.
 */
export type EditScope = "changes" | "stated" | "owned" | "running";

/** Adds missing container elements, so that the merge compares the contents and not the container. */
export function withContainers(versions: EditVersions): EditVersions {
  const all = [versions.from, versions.to, versions.onto];
  const names = [...liveContainers].filter((name) => all.some((text) => text !== undefined && childNamed(text, name)));
  const fill = (text: XmlElement) => {
    const missing = names.filter((name) => childNamed(text, name) === undefined);
    return missing.length === 0
      ? text
      : { ...text, children: [...text.children, ...missing.map((name) => newElement(name))] };
  };
  return { ...versions, from: versions.from && fill(versions.from), to: fill(versions.to), onto: fill(versions.onto) };
}

export function sameValue(name: string, left: XmlElement, right: XmlElement): boolean {
  const value = attributeOf(left, name);
  return value === undefined ? attributeOf(right, name) === undefined : sameAttribute(name, left, right);
}

/** If the CPU mode changes, removes the model and features of the previous mode from `onto`. */
export function withoutStaleCpu(path: string, versions: EditVersions, scope: EditScope): EditVersions {
  const isSameKind = !versions.to.attributes.has("mode") || sameValue("mode", versions.to, versions.onto);
  if (path !== "domain/cpu" || scope === "changes" || isSameKind) return versions;
  const parts = ["model", "vendor", "feature"].reduce(withoutChildren, versions.onto);
  const onto = ["match", "check", "migratable"].reduce((cpu, name) => withAttribute(cpu, name, undefined), parts);
  return { ...versions, onto };
}

export const listOf = (children: readonly XmlElement[]): XmlElement => ({
  name: "",
  attributes: new Map(),
  children,
  offset: -1,
});
