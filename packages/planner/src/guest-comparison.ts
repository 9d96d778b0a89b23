/**
 * What policy says of a guest, beside the definitions that the hypervisor has of it.
 *
 * Policy speaks in one of two ways: with a complete definition (`env_spec`), or with a few resources, of which a small
 * partial definition is made here so that both go the same way from then on. The comparison depends on its texts alone,
 * so it is remembered by them: a pass over guests that did not change compares nothing.
 */
import {
  attributeOf,
  ComparisonCache,
  childrenNamed,
  conflictingUuid,
  type Difference,
  descend,
  domainSize,
  machinePart,
  metadataElement,
  newElement,
  parseXml,
  seedDisk,
  sizeOfAttributeKib,
  usesDisk,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import type { EnvironmentPromise, GuestPromise, ObservedDomain } from "@berth/model";
import type { AppliedDefinition, DefinitionReading } from "./applied-definition.ts";
import { compareDefinition, xmlToDefine } from "./definition-comparison.ts";
import { volumeDrift } from "./disk-drift.ts";
import type { PlanFailure, PolicyDrift } from "./plan-types.ts";

/** The texts that a comparison is made of. */
export interface GuestTexts {
  /** What the next start uses. */
  readonly inactive: string | undefined;
  /** What runs now; `undefined` for a guest that is off. */
  readonly active: string | undefined;
  /** Passwords and cookies are left out of them. */
  readonly redacted: boolean;
  readonly applied: AppliedDefinition | undefined;
  readonly reading: DefinitionReading | undefined;
}

/** What differs between policy and the hypervisor, or why that cannot be told. */
export type GuestComparison =
  | { readonly ok: false; readonly failure: PlanFailure }
  | {
      readonly ok: true;
      /** What the next start would have different from policy. */
      readonly differences: readonly Difference[];
      /** The definition with policy put into it; empty where there is nothing to change. */
      readonly mergedXml: string;
      /** What to define where the hypervisor refuses that. */
      readonly otherwiseXml?: string;
      /** Whether the definition has a disk at the path that policy's resources speak of. */
      readonly usesVolume: boolean;
      readonly drift: readonly PolicyDrift[];
    };

/** Compares once for the same texts; `cache` belongs to the caller. */
export function compareGuest(
  promise: GuestPromise,
  domain: ObservedDomain,
  texts: GuestTexts,
  volume: string | undefined,
  cache: ComparisonCache = new ComparisonCache(),
): GuestComparison {
  const { inactive, active = "", redacted, applied, reading } = texts;
  if (inactive === undefined) return vanished(promise.name);
  const stated = promise.resources.spec?.problem ?? statedText(promise);
  const isUnchanged = applied?.stated === stated && applied.applied === inactive && reading === undefined;
  if (isUnchanged && applied.inSync === true && volume === undefined && !redacted) return noDifference;
  const known = [applied?.stated, applied?.applied, reading?.now, reading?.before, reading?.refused].map(
    (text) => text ?? "",
  );
  const parts = [stated, inactive, active, domain.uuid, volume ?? "", redacted ? "untold" : "", ...known];
  return cache.remember(`domain ${promise.name}`, parts, () =>
    compare(promise, domain, { ...texts, inactive }, volume),
  );
}

const noDifference: GuestComparison = { ok: true, differences: [], mergedXml: "", usesVolume: false, drift: [] };

/** The record, marked if comparing its texts finds nothing, so that later runs need not parse them while both are unchanged. */
export function withSync(promise: EnvironmentPromise, uuid: string, record: AppliedDefinition): AppliedDefinition {
  const { inSync: _earlier, ...applied } = record;
  if (promise.kind !== "guest" || promise.resources.spec?.xml !== applied.stated) return applied;
  const texts = { inactive: applied.applied, active: undefined, redacted: false, applied, reading: undefined };
  const found = compare(promise, { uuid }, texts, undefined);
  return found.ok && found.differences.length + found.drift.length === 0 ? { ...applied, inSync: true } : applied;
}

/** It is there, and the hypervisor would not say what it is. */
export function notTold(name: string, reason: string): PlanFailure {
  return { code: "XML_NOT_FETCHED", message: `The definition of ${name} is not available: ${reason}` };
}

function vanished(name: string): GuestComparison {
  const message = `The definition of ${name} could not be fetched: it changed during the read. The next convergence run tries again.`;
  return { ok: false, failure: { code: "XML_NOT_FETCHED", message } };
}

/** What policy says of the guest or network, as one text: its XML, or all that decides a partial definition. */
export function statedText(promise: EnvironmentPromise): string {
  const { cpus, memoryKib, spec } = promise.resources;
  if (spec !== undefined) return spec.xml;
  const guest = promise.kind === "guest" ? promise : undefined;
  return JSON.stringify([cpus, memoryKib, guest?.interface, ...(guest?.login ? [guest.login] : [])]);
}

function compare(
  promise: GuestPromise,
  domain: Pick<ObservedDomain, "uuid">,
  { inactive, active, redacted, applied, reading }: GuestTexts & { readonly inactive: string },
  volume: string | undefined,
): GuestComparison {
  const observed = observedRoot(inactive);
  const now = active === undefined ? undefined : observedRoot(active);
  if (typeof observed === "string" || typeof now === "string") {
    const message = `libvirt's definition of ${promise.name} cannot be read: ${String(observed)}`;
    return { ok: false, failure: { code: "OBSERVED_XML_INVALID", message } };
  }
  const complete = promise.resources.spec !== undefined;
  const wanted = complete ? specRoot(promise) : partialDefinition(promise, observed);
  if ("code" in wanted) return { ok: false, failure: wanted };
  const conflict = complete ? uuidFailure(wanted, promise.name, domain.uuid) : undefined;
  if (conflict !== undefined) return { ok: false, failure: conflict };
  if (reading?.refused !== undefined) return { ok: false, failure: notTaken(promise.name, reading.refused) };
  const stated = statedText(promise);
  const texts = { inactive: observed, inactiveXml: inactive, active: now, applied, reading, redacted };
  const edit = compareDefinition({ stated, wanted, complete, ...texts });
  const usesVolume = volume !== undefined && usesDisk(observed, volume);
  const otherwise = edit.otherwise === undefined ? {} : { otherwiseXml: writeXml(edit.otherwise) };
  const drift = volume === undefined ? (edit.drift ?? []) : volumeDrift(observed, volume);
  return { ok: true, differences: edit.differences, mergedXml: xmlToDefine(edit), ...otherwise, usesVolume, drift };
}

/** The hypervisor does not take the definition that policy states. */
export function notTaken(name: string, reason: string): PlanFailure {
  return { code: "SPEC_INVALID", message: `The definition of ${name} was rejected: ${reason}` };
}

function observedRoot(xml: string): XmlElement | string {
  const parse = parseXml(xml);
  return parse.ok ? parse.root : parse.problem.message;
}

/** The root of the promise's XML, or why it cannot be used. */
export function specRoot(promise: {
  readonly name: string;
  readonly resources: GuestPromise["resources"];
}): XmlElement | PlanFailure {
  const { spec } = promise.resources;
  if (spec?.problem !== undefined) return { code: "SPEC_INVALID", message: spec.problem };
  const parse = parseXml(spec?.xml ?? "");
  if (parse.ok) return parse.root;
  const { line, column, message } = parse.problem;
  return { code: "SPEC_INVALID", message: `The XML of ${promise.name}, line ${line}, column ${column}: ${message}` };
}

/** Policy's UUID is another guest's: not to be papered over. */
export function uuidFailure(wanted: XmlElement, name: string, observedUuid: string): PlanFailure | undefined {
  const stated = conflictingUuid(wanted, observedUuid);
  if (stated === undefined) return undefined;
  const message = `Policy states UUID ${stated} for ${name}, but the hypervisor has ${name} with UUID ${observedUuid}. Remove <uuid> from the policy, or undefine the existing guest.`;
  return { code: "UUID_MISMATCH", message };
}

/** A few elements: what resources and interface say of a guest that is there. Its disk is not among them. */
function partialDefinition(promise: GuestPromise, observed: XmlElement): XmlElement {
  const { cpus, memoryKib } = promise.resources;
  const network = promise.interface?.network;
  if (promise.type === "esx") return machinePart({ cpus, memoryKib, network });
  const devices = [promise.login && seedDisk(promise.name), network === undefined ? undefined : interfaceOn(network)];
  return newElement("domain", {}, [
    metadataElement(promise),
    memoryKib === undefined ? undefined : newElement("memory", { unit: "KiB" }, [String(memoryKib)]),
    memoryKib === undefined ? undefined : newElement("currentMemory", { unit: "KiB" }, [String(memoryKib)]),
    ...(memoryKib === undefined ? [] : cellElements(memoryKib, observed)),
    cpus === undefined ? undefined : vcpuElement(cpus, domainSize(observed).vcpusMaximum),
    devices.some(Boolean) ? newElement("devices", {}, devices) : undefined,
  ]);
}

/** Where memory can be plugged in, its size is that of the NUMA cell and of what was plugged in for good; the most there may ever be is only raised. */
function cellElements(memoryKib: number, observed: XmlElement): readonly XmlElement[] {
  const numa = descend(observed, "cpu", "numa");
  const [cell, ...others] = numa === undefined ? [] : childrenNamed(numa, "cell");
  const size = cell === undefined ? undefined : sizeOfAttributeKib("memory", cell);
  const now = domainSize(observed);
  if (cell === undefined || size === undefined || others.length > 0) return [];
  const own = memoryKib - (now.memoryKib - size);
  if (own <= 0) return [];
  const named = newElement("cell", { id: attributeOf(cell, "id"), memory: String(own), unit: "KiB" });
  const cpu = newElement("cpu", {}, [newElement("numa", {}, [named])]);
  if (memoryKib <= now.memoryMaximumKib) return [cpu];
  return [cpu, newElement("maxMemory", { unit: "KiB" }, [String(memoryKib)])];
}

/** So many processors now; the most the guest may ever have is raised where it must be, and never lowered. */
function vcpuElement(cpus: number, maximum: number): XmlElement {
  if (cpus >= maximum) return newElement("vcpu", {}, [String(cpus)]);
  return newElement("vcpu", { current: String(cpus) }, [String(maximum)]);
}

function interfaceOn(network: string): XmlElement {
  return newElement("interface", { type: "network" }, [newElement("source", { network })]);
}
