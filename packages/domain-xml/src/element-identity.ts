/**
 * Matches wanted elements with observed ones. libvirt reorders devices, so a disk is identified by its target (`vda`),
 * an interface by its MAC address if policy states one, and a serial port by its number. Elements without a key are
 * matched by position among the remaining elements of their kind.
 */
import { kindOf } from "./element-kinds.ts";
import { outlineOf } from "./element-outline.ts";
import { attributeOf, descend, elementsOf, type XmlElement } from "./xml-tree.ts";

export interface ElementPair {
  readonly wanted: XmlElement;
  readonly observed: XmlElement | undefined;
}

export interface Pairing {
  readonly pairs: readonly ElementPair[];
  readonly extra: readonly XmlElement[];
}

/**
 * Pairs the children of two matched elements; `path` is the parents' path, such as `domain/devices`. Identical children
 * are paired first, so that two keyless elements of one kind are not confused. The rest are paired by key, and then by
 * order.
 */
export function pairChildren(path: string, wanted: XmlElement, observed: XmlElement | undefined): Pairing {
  const unmatched = new Set(observed === undefined ? [] : elementsOf(observed));
  const children = elementsOf(wanted);
  if (unmatched.size === 0)
    return { pairs: children.map((child) => ({ wanted: child, observed: undefined })), extra: [] };
  const byIdentity = new Map<XmlElement, XmlElement>();
  const outlines = new Map<string, XmlElement[]>();
  for (const candidate of unmatched) {
    const same = outlines.get(outlineOf(candidate));
    if (same === undefined) outlines.set(outlineOf(candidate), [candidate]);
    else same.push(candidate);
  }
  for (const child of children) {
    const same = outlines.get(outlineOf(child))?.shift();
    if (same === undefined) continue;
    byIdentity.set(child, same);
    unmatched.delete(same);
  }
  for (const child of children) {
    if (byIdentity.has(child)) continue;
    const identity = identityOf(path, child);
    if (identity === undefined) continue;
    for (const candidate of unmatched) {
      if (candidate.name !== child.name || identityOf(path, candidate) !== identity) continue;
      byIdentity.set(child, candidate);
      unmatched.delete(candidate);
      break;
    }
  }
  const pairs = children.map((child) => {
    const found =
      byIdentity.get(child) ?? (hasStrictIdentity(path, child) ? undefined : firstOf(path, unmatched, child));
    if (found !== undefined) unmatched.delete(found);
    return { wanted: child, observed: found };
  });
  return { pairs, extra: [...unmatched] };
}

/** Matches through `before`, so that a keyless device new in policy is not confused with one that others attached. */
export function pairViaPrevious(path: string, before: XmlElement, wanted: XmlElement, observed: XmlElement): Pairing {
  const earlier = pairChildren(path, wanted, before).pairs;
  const { pairs, extra: others } = pairChildren(path, before, observed);
  const observedByPrevious = new Map(pairs.map((pair) => [pair.wanted, pair.observed]));
  const fresh = earlier.flatMap((pair) => (pair.observed === undefined ? [pair.wanted] : []));
  const found = pairChildren(path, { ...wanted, children: fresh }, { ...observed, children: others }).pairs;
  const known = new Map(
    found.flatMap((pair) => (isTheSame(path, pair) ? [[pair.wanted, pair.observed] as const] : [])),
  );
  const all = earlier.map((pair) => ({
    wanted: pair.wanted,
    observed: pair.observed === undefined ? known.get(pair.wanted) : observedByPrevious.get(pair.observed),
  }));
  const taken = new Set(all.map((pair) => pair.observed));
  return { pairs: all, extra: elementsOf(observed).filter((element) => !taken.has(element)) };
}

function isTheSame(path: string, { wanted, observed }: ElementPair): boolean {
  if (kindOf(path, wanted.name).several !== true || identityOf(path, wanted) !== undefined) return true;
  return observed !== undefined && outlineOf(wanted) === outlineOf(observed);
}

/** Returns the next unmatched element of the same kind, and with the same `sort` attribute if the kind has one. */
function firstOf(path: string, unmatched: ReadonlySet<XmlElement>, wanted: XmlElement): XmlElement | undefined {
  const { sort } = kindOf(path, wanted.name);
  for (const candidate of unmatched) {
    if (candidate.name !== wanted.name) continue;
    if (sort === undefined || attributeOf(wanted, sort) === undefined) return candidate;
    if (attributeOf(wanted, sort) === attributeOf(candidate, sort)) return candidate;
  }
  return undefined;
}

/** Kinds whose key can change, such as IP addresses, may also be matched by order. */
function hasStrictIdentity(path: string, element: XmlElement): boolean {
  return kindOf(path, element.name).rekeys !== true && identityOf(path, element) !== undefined;
}

function identityOf(path: string, element: XmlElement): string | undefined {
  return kindOf(path, element.name).key?.(element);
}

/** Returns the element's label in a difference path: `disk[vda]`, `interface[52:54:00:00:00:01]`, or just its name. */
export function labelOf(path: string, element: XmlElement): string {
  if (element.name === "hostdev") return hostDeviceLabel(element);
  if (kindOf(path, element.name).rekeys === true) return element.name;
  const identity = identityOf(path, element);
  return identity === undefined ? element.name : `${element.name}[${identity}]`;
}

function hostDeviceLabel(element: XmlElement): string {
  const address = descend(element, "source", "address") ?? descend(element, "source", "vendor");
  return address === undefined ? "hostdev" : `hostdev[${[...address.attributes.values()].join(":")}]`;
}
