/** Compares two evaluated policies, part by part, so that a change can be named and recognized in a later policy. */

import {
  attributeOf,
  descend,
  describeSource,
  deviceKey,
  elementsOf,
  parseXml,
  textOf,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import type { EnvironmentPromise } from "@berth/model";
import { deviceTag } from "@berth/policy";

export interface PromiseChange {
  readonly kind: EnvironmentPromise["kind"];
  readonly name: string;
  /** `promise` for the whole promise, an attribute, or an element of the definition, such as `disk vdb`. */
  readonly part: string;
  /** Describes the change. It has no value that could be a secret. */
  readonly text: string;
  readonly isDefinition: boolean;
  /** Set if a disk is to get another source. That is absent if the promise now leaves the disk to the built guest. */
  readonly newSource?: { readonly target: string; readonly source?: string };
}

interface Part {
  readonly disk?: { readonly target: string; readonly source: string };
  readonly value: string;
  readonly shown?: string;
  readonly isDefinition: boolean;
}

export function changeKey({ kind, name, part }: Pick<PromiseChange, "kind" | "name" | "part">): string {
  return JSON.stringify([kind, name, part]);
}

export function promiseChanges(
  before: readonly EnvironmentPromise[],
  after: readonly EnvironmentPromise[],
): PromiseChange[] {
  const [old, next] = [byName(before), byName(after)];
  return [...new Map([...old, ...next])].flatMap(([key, { kind, name }]): PromiseChange[] => {
    const [was, is] = [old.get(key), next.get(key)];
    if (was === undefined || is === undefined)
      return [{ kind, name, part: "promise", text: `its promise is ${is ? "added" : "removed"}`, isDefinition: false }];
    const readsXml = xmlOf(was) !== xmlOf(is);
    const [from, to] = [partsOf(was, readsXml), partsOf(is, readsXml)];
    return [...new Map([...from, ...to])]
      .filter(([part]) => from.get(part)?.value !== to.get(part)?.value)
      .map(([part, { isDefinition }]) => ({
        kind,
        name,
        part,
        isDefinition,
        text: `${part} ${changeText(from.get(part), to.get(part))}`,
        ...sourceChange(from.get(part), to.get(part), was.resources.spec !== undefined && !is.resources.spec),
      }));
  });
}

function sourceChange(
  from: Part | undefined,
  to: Part | undefined,
  dropsSpec: boolean,
): Pick<PromiseChange, "newSource"> {
  if (to?.disk !== undefined) return to.disk.source === from?.disk?.source ? {} : { newSource: to.disk };
  return dropsSpec && from?.disk?.target === "vda" ? { newSource: { target: from.disk.target } } : {};
}

/** The first of two promises for a name counts. */
function byName(promises: readonly EnvironmentPromise[]): ReadonlyMap<string, EnvironmentPromise> {
  const groups = Map.groupBy(promises, ({ kind, name }) => `${kind} ${name}`);
  return new Map([...groups].flatMap(([key, [first]]) => (first ? [[key, first] as const] : [])));
}

function changeText(from: Part | undefined, to: Part | undefined): string {
  if (from === undefined && to?.disk !== undefined) return "is added, if its image passes the checks of a start";
  if (from === undefined || to === undefined) return to === undefined ? "is removed" : "is added";
  return from.shown === to.shown ? "changes" : `changes from ${from.shown} to ${to.shown}`;
}

/** Each policy is evaluated in a temporary directory of its own, whose path a definition may contain. */
function xmlOf(promise: EnvironmentPromise): string {
  if (promise.kind === "guest" && promise.devices)
    return `<domain><devices>${promise.devices.join("")}</devices></domain>`;
  return promise.resources.spec?.xml.replaceAll(/\/policy-check-\w+\//g, "/") ?? "";
}

function partsOf(promise: EnvironmentPromise, readsXml: boolean): ReadonlyMap<string, Part> {
  const { type, state, hostClass, meta, dependsOn, action, resources } = promise;
  const parts = new Map<string, Part>();
  const add = (values: Readonly<Record<string, unknown>>, isDefinition: boolean) => {
    for (const [part, value] of Object.entries(values))
      if (value !== undefined)
        parts.set(part, {
          value: JSON.stringify(value),
          isDefinition,
          ...(typeof value !== "object" && { shown: String(value) }),
        });
  };
  add(
    {
      environment_type: type,
      environment_state: state,
      environment_host: hostClass,
      meta: meta.filter((tag) => !tag.startsWith(deviceTag)),
      depends_on: dependsOn,
      action,
    },
    false,
  );
  add(
    {
      env_cpus: resources.cpus,
      env_memory: resources.memoryKib,
      env_disk: resources.diskMb,
      env_baseline: resources.baseline,
    },
    true,
  );
  if (promise.kind === "guest") add({ environment_interface: promise.interface }, true);
  const parsed = readsXml ? parseXml(xmlOf(promise)) : undefined;
  if (parsed?.ok !== true) return parts;
  add({ type: attributeOf(parsed.root, "type") }, true);
  for (const element of elementsOf(parsed.root).flatMap((each) =>
    each.name === "devices" ? elementsOf(each) : [each],
  )) {
    const label = labelOf(element);
    let part = label;
    for (let count = 2; parts.has(part); count += 1) part = `${label} (${count})`;
    const isSize = ["memory", "currentMemory", "vcpu"].includes(element.name);
    const shown = `${textOf(element)} ${attributeOf(element, "unit") ?? ""}`.trim();
    const disk = element.name === "disk" && { target: deviceKey(element), source: describeSource(element) };
    parts.set(part, { value: writeXml(element), isDefinition: true, ...(isSize && { shown }), ...(disk && { disk }) });
  }
  return parts;
}

function labelOf(element: XmlElement): string {
  const of = (child: string, attribute: string) => descend(element, child)?.attributes.get(attribute);
  const id = of("mac", "address") ?? of("target", "dev") ?? attributeOf(element, "type");
  return id === undefined ? element.name : `${element.name} ${id}`;
}
