/**
 * Compares a guest's policy with the hypervisor's definitions of it.
 *
 * Policy gives either a complete definition (`env_spec`) or a few resources, which are converted to a partial
 * definition here so that both are handled alike. The result depends only on the input strings and is cached by them,
 * so a convergence run over unchanged guests compares nothing.
 */

import {
  ComparisonCache,
  conflictingUuid,
  type Difference,
  machinePart,
  metadataElement,
  newElement,
  parseXml,
  seedDisk,
  sizeElements,
  usesDisk,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import type { EnvironmentPromise, GuestPromise, ObservedDomain } from "@berth/model";
import type { AppliedDefinition, NormalizedDefinition } from "./applied-definition.ts";
import { compareDefinition, xmlToDefine } from "./definition-comparison.ts";
import { volumeDrift } from "./disk-drift.ts";
import type { PlanFailure, PolicyDrift } from "./plan-types.ts";
import { statedTags, taggedDevices, withDeviceChanges, withoutUntaggedDisks } from "./tagged-devices.ts";

export interface GuestDefinitions {
  readonly inactive: string | undefined;
  /** The live definition; `undefined` for a guest that is off. */
  readonly active: string | undefined;
  /** Whether the hypervisor omitted passwords and cookies from the definitions. */
  readonly redacted: boolean;
  readonly applied: AppliedDefinition | undefined;
  readonly reading: NormalizedDefinition | undefined;
  readonly revertObstacle?: string | undefined;
}

/** The differences between policy and the hypervisor, or the reason why they cannot be computed. */
export type GuestComparison =
  | { readonly ok: false; readonly failure: PlanFailure }
  | {
      readonly ok: true;
      readonly differences: readonly Difference[];
      /** The definition with policy merged in; empty if nothing changes. */
      readonly mergedXml: string;
      /** The fallback to define if the hypervisor rejects `mergedXml`. */
      readonly otherwiseXml?: string;
      /** Whether the definition has a disk at the path that the policy's resources imply. */
      readonly usesVolume: boolean;
      readonly drift: readonly PolicyDrift[];
      readonly reverts?: readonly Difference[] | undefined;
    };

/** Compares a guest with its promise, and caches the result in the caller's `cache`. */
export function compareGuest(
  promise: GuestPromise,
  domain: Pick<ObservedDomain, "uuid">,
  definitions: GuestDefinitions,
  volume: string | undefined,
  cache: ComparisonCache = new ComparisonCache(),
): GuestComparison {
  const { inactive, active = "", redacted, applied, reading } = definitions;
  if (inactive === undefined) return vanished(promise.name);
  const stated = promise.resources.spec?.problem ?? statedText(promise);
  const isUnchanged = applied?.stated === stated && applied.applied === inactive && reading === undefined;
  if (isUnchanged && applied.inSync === true && volume === undefined && !redacted) return noDifference;
  const known = [
    applied?.stated,
    applied?.applied,
    reading?.now,
    reading?.before,
    reading?.refused,
    definitions.revertObstacle,
  ].map((text) => text ?? "");
  const parts = [stated, inactive, active, domain.uuid, volume ?? "", redacted ? "untold" : "", ...known];
  return cache.memoize(`domain ${promise.name}`, parts, () =>
    compare(promise, domain, { ...definitions, inactive }, volume),
  );
}

const noDifference: GuestComparison = { ok: true, differences: [], mergedXml: "", usesVolume: false, drift: [] };

/** Sets `inSync` if nothing differs, so that later runs can skip parsing while policy and definition are unchanged. */
export function withSync(promise: EnvironmentPromise, uuid: string, record: AppliedDefinition): AppliedDefinition {
  const { inSync: _earlier, ...applied } = record;
  if (promise.kind !== "guest" || promise.resources.spec?.xml !== applied.stated) return applied;
  const definitions = { inactive: applied.applied, active: undefined, redacted: false, applied, reading: undefined };
  const found = compare(promise, { uuid }, definitions, undefined);
  return found.ok && found.differences.length + found.drift.length === 0 ? { ...applied, inSync: true } : applied;
}

export function definitionUnavailable(name: string, reason: string): PlanFailure {
  return { code: "XML_NOT_FETCHED", message: `The definition of ${name} is not available: ${reason}` };
}

function vanished(name: string): GuestComparison {
  const message = `The definition of ${name} could not be fetched: it changed during the read. The next convergence run tries again.`;
  return { ok: false, failure: { code: "XML_NOT_FETCHED", message } };
}

/** Returns the policy's XML or, without one, JSON of the inputs of the partial definition. */
export function statedText(promise: EnvironmentPromise): string {
  const { cpus, memoryKib, spec } = promise.resources;
  if (spec !== undefined) return spec.xml;
  const guest = promise.kind === "guest" ? promise : undefined;
  if (guest?.devices) return JSON.stringify([cpus, memoryKib, guest.interface, guest.login, guest.devices]);
  return JSON.stringify([cpus, memoryKib, guest?.interface, ...(guest?.login ? [guest.login] : [])]);
}

function compare(
  promise: GuestPromise,
  domain: Pick<ObservedDomain, "uuid">,
  { inactive, active, redacted, applied, reading, revertObstacle }: GuestDefinitions & { readonly inactive: string },
  volume: string | undefined,
): GuestComparison {
  const observed = observedRoot(inactive);
  const now = active === undefined ? undefined : observedRoot(active);
  if (typeof observed === "string" || typeof now === "string") {
    const message = `libvirt's definition of ${promise.name} cannot be read: ${String(observed)}`;
    return { ok: false, failure: { code: "OBSERVED_XML_INVALID", message } };
  }
  const complete = promise.resources.spec !== undefined;
  const devices = taggedDevices(promise);
  if ("code" in devices) return { ok: false, failure: devices };
  // A tag that is ignored because of a typing error must not remove its device.
  const statedBefore = complete || promise.buildProblem !== undefined ? undefined : applied?.stated;
  const spec = complete ? specRoot(promise) : undefined;
  if (spec !== undefined && "code" in spec) return { ok: false, failure: spec };
  // A former guest returns with a stated definition, and may have lost a tagged disk since its last run.
  const tagged =
    spec !== undefined && promise.id !== undefined && active === undefined && statedTags(applied?.stated)
      ? withoutUntaggedDisks(spec, applied?.stated, observed)
      : withDeviceChanges(devices, statedBefore, observed);
  const wanted = spec ?? partialDefinition(promise, observed, tagged.devices);
  const conflict = complete ? uuidFailure(wanted, promise.name, domain.uuid) : undefined;
  if (conflict !== undefined) return { ok: false, failure: conflict };
  if (reading?.refused !== undefined) return { ok: false, failure: definitionRejected(promise.name, reading.refused) };
  const stated = statedText(promise);
  const definitions = { inactive: tagged.definition, inactiveXml: inactive, active: now, applied, reading, redacted };
  const compared = compareDefinition({ stated, wanted, complete, revertObstacle, ...definitions });
  const edit = { ...compared, differences: [...tagged.differences, ...compared.differences] };
  const usesVolume = volume !== undefined && usesDisk(observed, volume);
  const otherwise = edit.otherwise === undefined ? {} : { otherwiseXml: writeXml(edit.otherwise) };
  const drift = [
    ...tagged.drift,
    ...(edit.drift ?? []),
    ...(volume === undefined ? [] : volumeDrift(observed, volume)),
  ];
  return {
    ok: true,
    differences: edit.differences,
    mergedXml: xmlToDefine(edit),
    ...otherwise,
    usesVolume,
    drift,
    reverts: edit.reverts,
  };
}

export function definitionRejected(name: string, reason: string): PlanFailure {
  return { code: "SPEC_INVALID", message: `The definition of ${name} was rejected: ${reason}` };
}

function observedRoot(xml: string): XmlElement | string {
  const parse = parseXml(xml);
  return parse.ok ? parse.root : parse.problem.message;
}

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

/** Returns a failure if policy states a different UUID than the existing guest has. No merge may hide that conflict. */
export function uuidFailure(wanted: XmlElement, name: string, observedUuid: string): PlanFailure | undefined {
  const stated = conflictingUuid(wanted, observedUuid);
  if (stated === undefined) return undefined;
  const message = `Policy states UUID ${stated} for ${name}, but the hypervisor has ${name} with UUID ${observedUuid}. Remove <uuid> from the policy, or undefine the existing guest.`;
  return { code: "UUID_MISMATCH", message };
}

/** Used only for comparison with an existing guest. The guest's disk is not included. */
function partialDefinition(promise: GuestPromise, observed: XmlElement, tagged: readonly XmlElement[]): XmlElement {
  const { cpus, memoryKib } = promise.resources;
  const network = promise.interface?.network;
  if (promise.type === "esx") return machinePart({ cpus, memoryKib, network });
  const devices = [
    promise.login && seedDisk(promise.name),
    network === undefined ? undefined : interfaceOn(network),
    ...tagged,
  ];
  return newElement("domain", {}, [
    metadataElement(promise),
    ...sizeElements({ cpus, memoryKib }, observed),
    devices.some(Boolean) ? newElement("devices", {}, devices) : undefined,
  ]);
}

function interfaceOn(network: string): XmlElement {
  return newElement("interface", { type: "network" }, [newElement("source", { network })]);
}
