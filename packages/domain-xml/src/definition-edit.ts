/**
 * A three-way merge of definitions.
 *
 * Three versions of the same guest are walked together: the previous version (`from`), the desired version (`to`) and
 * the definition to edit (`onto`). Whatever is equal in the first two is left alone in the third. Defaults that libvirt
 * filled in and additions by the operator are therefore never compared with policy.
 */

import { hiddenSecret } from "@berth/model";
import {
  type DefinitionEdit,
  type Difference,
  type EditScope,
  type EditVersions,
  listOf,
  type PartChange,
  sameValue,
  withContainers,
  withoutStaleCpu,
} from "./edit-versions.ts";
import { labelOf, type Pairing, pairChildren, pairViaPrevious } from "./element-identity.ts";
import { type ElementKind, formOf, isNumbered, kindOf, type LiveCall, sameText } from "./element-kinds.ts";
import { isEqual } from "./element-outline.ts";
import { type Insertion, nextOfKind, withInsertions, withNamespaces } from "./new-elements.ts";
import { isSecretAttribute, isSecretElement } from "./secrets.ts";
import {
  attributeOf,
  childNamed,
  childrenNamed,
  elementsOf,
  textOf,
  withAttribute,
  withoutChildren,
  withText,
  type XmlElement,
  type XmlNode,
} from "./xml-tree.ts";

const shape = [
  ["target", ["bus", "type"]],
  ["model", ["type", "name"]],
  ["source", ["protocol"]],
] as const;

/** Applies the merge to `onto`, a complete definition. The scopes `stated` and `owned` ignore `from`. */
export function editDefinition(versions: EditVersions, scope: EditScope): DefinitionEdit {
  // If the hypervisor has not normalized the policy's XML, its defaults cannot be distinguished from additions by
  // others.
  const edit = new Edit(scope, scope === "changes" && versions.to !== versions.stated);
  const given = scope === "running" ? withContainers(versions) : versions;
  const definition = edit.element(versions.to.name, "", isThreeWay(scope) ? given : { ...given, from: undefined });
  return { definition: withNamespaces(definition, versions.to), differences: edit.differences };
}

const isThreeWay = (scope: EditScope) => scope === "changes" || scope === "running";

class Edit {
  readonly differences: Difference[] = [];
  readonly #scope: EditScope;
  readonly #detectsForeignDevices: boolean;

  /** `detectsForeignDevices`: devices that others added can be distinguished from the hypervisor's defaults. */
  constructor(scope: EditScope, detectsForeignDevices = false) {
    this.#scope = scope;
    this.#detectsForeignDevices = detectsForeignDevices;
  }

  /** Merges one element. `path` selects the rules for its kind, and `label` names this particular element in output. */
  element(path: string, label: string, versions: EditVersions): XmlElement {
    let edited = versions.onto;
    for (const name of new Set([
      ...versions.to.attributes.keys(),
      ...(versions.from?.attributes.keys() ?? []),
      "current",
    ])) {
      if (this.#takesAttribute(path, name, versions)) edited = this.#withAttribute(label, name, versions, edited);
    }
    if (this.#takesText(versions)) {
      this.#add(label, displayText(versions.to), displayText(versions.onto, "another one"));
      edited = withAttribute(withText(edited, textOf(versions.to)), "unit", attributeOf(versions.to, "unit"));
    }
    return this.#children(path, label, versions, edited);
  }

  #takesAttribute(path: string, name: string, { from, to, onto, stated, statedBefore }: EditVersions): boolean {
    if (name === "unit" || name.startsWith("xmlns") || (path === "domain" && name === "id")) return false;
    if (isNumbered(path, name)) return false;
    if ((from !== undefined && sameValue(name, to, from)) || sameValue(name, to, onto)) return false;
    // If policy states a vCPU count without `current`, all vCPUs are online at boot.
    const isStated = stated?.attributes.has(name) === true || (path === "domain/vcpu" && stated !== undefined);
    if (!isThreeWay(this.#scope)) return isStated && (to.attributes.has(name) || path === "domain/vcpu");
    return (
      this.#scope === "running" ||
      isStated ||
      statedBefore?.attributes.has(name) === true ||
      from === undefined ||
      sameValue(name, from, onto)
    );
  }

  #withAttribute(label: string, name: string, { to, onto }: EditVersions, edited: XmlElement): XmlElement {
    const value = attributeOf(to, name);
    this.#add(
      `${label}@${name}`,
      displayAttribute(name, value),
      displayAttribute(name, attributeOf(onto, name), "another one"),
    );
    const changed = withAttribute(edited, name, value);
    // A size must be copied together with its unit. Netmask and prefix express the same thing, and libvirt accepts only
    // one of them.
    if (formOf(`@${name}`) === "size") return withAttribute(changed, "unit", attributeOf(to, "unit"));
    if (value === undefined) return changed;
    if (name === "netmask") return withAttribute(changed, "prefix", undefined);
    return name === "prefix" ? withAttribute(changed, "netmask", undefined) : changed;
  }

  #takesText({ from, to, onto, stated, statedBefore }: EditVersions): boolean {
    if (elementsOf(to).length > 0 || elementsOf(onto).length > 0) return false;
    if ((from !== undefined && sameText(to, from)) || sameText(to, onto)) return false;
    if (stated !== undefined && textOf(stated) !== "") return true;
    if (this.#scope !== "changes") return this.#scope === "running";
    return (statedBefore !== undefined && textOf(statedBefore) !== "") || from === undefined || sameText(from, onto);
  }

  #children(path: string, label: string, versions: EditVersions, edited: XmlElement): XmlElement {
    const { from, to, onto, stated, statedBefore } = versions;
    const pairsViaPrevious = this.#detectsForeignDevices && path === "domain/devices" && from !== undefined;
    const current = pairsViaPrevious ? pairViaPrevious(path, from, to, onto) : pairChildren(path, to, onto);
    const [before, inPolicy, inPreviousPolicy] = [from, stated, statedBefore].map((tree) =>
      pairChildren(path, to, tree),
    );
    const replaced = new Map<XmlNode, XmlElement>();
    const added: Insertion[] = [];
    for (const [index, { wanted, observed }] of current.pairs.entries()) {
      if (isExempt(kindOf(path, wanted.name))) continue;
      const at = (pairing: Pairing | undefined) => pairing?.pairs[index]?.observed;
      const child = { from: at(before), to: wanted, stated: at(inPolicy), statedBefore: at(inPreviousPolicy) };
      const childLabel = join(label, labelOf(path, wanted));
      if (observed !== undefined) {
        replaced.set(observed, this.#child(path, childLabel, { ...child, onto: observed }));
      } else if (this.#adds(path, child, stated)) {
        const element = path === "domain/devices" ? copyDevice(wanted, child.stated) : wanted;
        added.push({ element, before: nextOfKind(current.pairs, index) });
        this.#add(childLabel, summaryOf(wanted), undefined, this.#part(path, "attach", wanted));
      }
    }
    const dropped = this.#dropped(path, current.extra, before?.extra ?? [], statedBefore);
    for (const element of dropped) {
      const change = this.#part(path, "detach", element);
      this.#add(join(label, labelOf(path, element)), undefined, summaryOf(element), change);
    }
    const isSame = added.length === 0 && dropped.size === 0 && [...replaced].every(([node, child]) => node === child);
    if (isSame) return this.#ordered(path, label, versions, edited);
    const kept = edited.children.filter((node) => typeof node === "string" || !dropped.has(node));
    return this.#ordered(path, label, versions, { ...edited, children: withInsertions(kept, added, replaced) });
  }

  #child(parent: string, label: string, versions: EditVersions): XmlElement {
    const { from, to, onto, stated } = versions;
    const path = `${parent}/${to.name}`;
    const { unit } = kindOf(parent, to.name);
    if (isEqual(to, onto) || (from !== undefined && isEqual(to, from))) return onto;
    const call = this.#callFor(parent, to.name);
    if (call !== undefined) return this.#running(path, label, versions, call);
    if (parent === "domain/devices") return this.#device(path, label, versions);
    // An address that libvirt chose is kept; libvirt picks a new one if the device no longer fits there.
    if (
      to.name === "address" &&
      (stated === undefined || this.#scope === "running") &&
      parent.startsWith("domain/devices/")
    )
      return onto;
    if (unit !== "value") return this.element(path, label, withoutStaleCpu(path, versions, this.#scope));
    if (!isThreeWay(this.#scope) && stated === undefined) return onto;
    this.#add(label, summaryOf(to), summaryOf(onto));
    return to;
  }

  /** A device that is new in the definition but already in the running guest was hot-plugged, and is left alone. */
  #running(path: string, label: string, versions: EditVersions, call: LiveCall): XmlElement {
    if (versions.from === undefined && call === "device") return versions.onto;
    const own = new Edit("running");
    const isNote = call === "note";
    const element = isNote ? versions.to : own.element(path, label, versions);
    if (isNote) own.#add(label, summaryOf(versions.to), summaryOf(versions.onto));
    const part = { call, how: "update", element } as const;
    this.differences.push(...own.differences.map((difference) => ({ ...difference, part })));
    return element;
  }

  #device(path: string, label: string, versions: EditVersions): XmlElement {
    const { from, to, onto, stated } = versions;
    const isFromPolicy = this.#scope === "changes" ? from === undefined || !sameShape(to, from) : stated !== undefined;
    if (!isFromPolicy || sameShape(to, onto)) {
      return this.element(path, label, versions);
    }
    // The device changes its type, model or bus, so it no longer fits at its old address.
    const before = this.differences.length;
    this.element(path, label, versions);
    if (this.differences.length === before) this.#add(label, summaryOf(to), summaryOf(onto));
    return copyDevice(to, stated);
  }

  /** Whether to add a child that `onto` lacks. libvirt's own defaults are not added, since libvirt adds them again. */
  #adds(path: string, child: Omit<EditVersions, "onto">, parent: XmlElement | undefined): boolean {
    const { from, to, stated } = child;
    if (kindOf(path, to.name).filledIn === true && stated === undefined) return false;
    if (isThreeWay(this.#scope)) return from === undefined || !isEqual(from, to);
    if (stated !== undefined) return true;
    // libvirt may expand one element of the policy into several.
    return path !== "domain/devices" && parent !== undefined && childNamed(parent, to.name) !== undefined;
  }

  /** Returns the children to remove: those that policy removed, and the defaults that libvirt had added for them. */
  #dropped(
    path: string,
    extra: readonly XmlElement[],
    gone: readonly XmlElement[],
    statedBefore: XmlElement | undefined,
  ): ReadonlySet<XmlElement> {
    const candidates = extra.filter(({ name }) => !isExempt(kindOf(path, name)));
    if (!isThreeWay(this.#scope)) {
      return new Set(candidates.filter(({ name }) => this.#scope === "owned" && kindOf(path, name).complete === true));
    }
    const present = pairChildren(path, listOf(gone), listOf(candidates)).pairs;
    const inPolicy = pairChildren(path, listOf(gone), statedBefore).pairs;
    return new Set(
      present.flatMap(({ wanted, observed }, index) => {
        if (observed === undefined) return [];
        const isLibvirtDefault = kindOf(path, wanted.name).filledIn === true;
        const isSame = this.#scope === "running" || isEqual(wanted, observed);
        const isRemoved = inPolicy[index]?.observed !== undefined || (isSame && !isLibvirtDefault);
        return isRemoved ? [observed] : [];
      }),
    );
  }

  /** Merges lists whose order is significant, each as a single value. */
  #ordered(path: string, label: string, { from, to, onto, stated }: EditVersions, edited: XmlElement): XmlElement {
    const names = new Set([to, onto].flatMap(elementsOf).map(({ name }) => name));
    let result = edited;
    for (const name of names) {
      if (kindOf(path, name).unit !== "list") continue;
      const [wanted, current] = [childrenNamed(to, name), childrenNamed(onto, name)];
      const isTaken = isThreeWay(this.#scope) || (stated !== undefined && childNamed(stated, name) !== undefined);
      const isUnchanged = from !== undefined && isEqual(listOf(wanted), listOf(childrenNamed(from, name)));
      if (!isTaken || isUnchanged || isEqual(listOf(wanted), listOf(current))) continue;
      this.#add(join(label, name), wanted.map(summaryOf).join(", "), current.map(summaryOf).join(", "));
      const rest = withoutChildren(result, name);
      result = { ...rest, children: [...rest.children, ...wanted] };
    }
    return result;
  }

  #part(parent: string, how: PartChange["how"], element: XmlElement): PartChange | undefined {
    const call = this.#callFor(parent, element.name);
    return call === undefined ? undefined : { call, how, element };
  }

  /** Sizes have no live call here, because they are changed for the guest as a whole. */
  #callFor(parent: string, name: string): LiveCall | undefined {
    const call = this.#scope === "running" ? kindOf(parent, name).live : undefined;
    return call === undefined || sizes.has(call) ? undefined : call;
  }

  #add(path: string, wanted: string | undefined, observed: string | undefined, part?: PartChange): void {
    this.differences.push({
      path,
      wanted: wanted || undefined,
      observed: observed || undefined,
      ...(part === undefined ? {} : { part }),
    });
  }
}

const sizes: ReadonlySet<LiveCall> = new Set(["vcpus", "memory", "iothreads"]);

const isExempt = ({ unit }: ElementKind) => unit === "identity" || unit === "list";

function join(label: string, child: string): string {
  return label === "" ? child : `${label}/${child}`;
}

function sameShape(left: XmlElement, right: XmlElement): boolean {
  const parts = ([part, names]: readonly [string, readonly string[]]) => {
    const [one, other] = [childNamed(left, part), childNamed(right, part)];
    return one === undefined || other === undefined || names.every((name) => agreeOn(name, one, other));
  };
  return ["type", "device", "model", "bus", "mode"].every((name) => agreeOn(name, left, right)) && shape.every(parts);
}

function agreeOn(name: string, left: XmlElement, right: XmlElement): boolean {
  const [one, other] = [attributeOf(left, name), attributeOf(right, name)];
  return one === undefined || other === undefined || one === other;
}

/** Removes the device's address, so that libvirt picks a free one, unless policy states the address. */
function copyDevice(device: XmlElement, stated: XmlElement | undefined): XmlElement {
  const states = stated !== undefined && childNamed(stated, "address") !== undefined;
  return states ? device : withoutChildren(device, "address");
}

function displayAttribute(name: string, value: string | undefined, hidden = hiddenSecret): string | undefined {
  return value !== undefined && isSecretAttribute(name) ? hidden : value;
}

function displayText(element: XmlElement, hidden = hiddenSecret): string {
  if (isSecretElement(element.name)) return hidden;
  const unit = attributeOf(element, "unit") ?? (formOf(element.name) === "size" ? "KiB" : undefined);
  return unit === undefined || textOf(element) === "" ? textOf(element) : `${textOf(element)} ${unit}`;
}

function summaryOf(element: XmlElement): string {
  const text = isSecretElement(element.name) ? hiddenSecret : textOf(element);
  if (text !== "") return text;
  const source = childNamed(element, "source");
  const shown = [...((source?.attributes.size ?? 0) > 0 ? (source ?? element) : element).attributes];
  if (shown.length > 0) return shown.map(([name, value]) => `${name}=${displayAttribute(name, value)}`).join(" ");
  const children = elementsOf(element).map((child) => child.name);
  return children.length > 0 ? `<${children.join(">, <")}>` : "stated";
}
