/** Validates a promise's XML without libvirt, so that errors appear in `berth check` and not during a failover. */
import {
  type CloudType,
  type Diagnostic,
  type EnvironmentPromise,
  type EnvironmentSpec,
  type GuestType,
  isCloudType,
  isDoctorDomain,
} from "@berth/model";
import { bytesPerUnit, sizeKib } from "./memory-size.ts";
import { errorAt as error, type SpecError } from "./spec-error.ts";
import { positionInSpec, type SourceLookup } from "./spec-position.ts";
import { unsupportedFeatures } from "./unsupported-features.ts";
import { normalUuid, uuidElement } from "./uuid.ts";
import { readMachine } from "./vmware/machine-reading.ts";
import { readSwitch } from "./vmware/virtual-switch.ts";
import { parseXml, parseXmlWithOffsets } from "./xml-reader.ts";
import { attributeOf, childNamed, childrenNamed, textOf, type XmlElement } from "./xml-tree.ts";

export const domainTypesOf: Readonly<Record<Exclude<GuestType, CloudType>, readonly string[]>> = {
  kvm: ["kvm", "qemu"],
  xen: ["xen"],
  test: ["test"],
  esx: ["vmware"],
  vbox: ["vbox"],
  zone: ["lxc"],
};

/** Less memory than this is probably an error: CFEngine's `env_memory` is in KiB, and is often mistaken for MiB. */
const memoryKibLow = 16 * 1024;

/**
 * Returns all diagnostics for the promise's name and XML. Never throws.
 * @param source policy source by file name, so that an error in inline XML is reported at its own line. @default none:
 * errors are reported at the attribute
 * @param parse the result of `parseXml`, if the caller has already parsed the XML
 */
export function checkSpec(
  promise: EnvironmentPromise,
  source?: SourceLookup,
  parse = promise.resources.spec === undefined ? undefined : parseXml(promise.resources.spec.xml),
): readonly Diagnostic[] {
  const names = promiserErrors(promise);
  const spec = promise.resources.spec;
  if (spec === undefined || parse === undefined) return names;
  if (!parse.ok) {
    const { code, message, offset } = parse.problem;
    return [...names, toDiagnostic(spec, { severity: "error", code, message, offset }, source)];
  }
  if (rootErrors(promise, parse.root).length === 0) return names;
  // Positions are needed only for errors, so the XML is parsed again with offsets only here.
  const withOffsets = parseXmlWithOffsets(spec.xml);
  const errors = withOffsets.ok ? rootErrors(promise, withOffsets.root) : [];
  return [...names, ...errors.map((specError) => toDiagnostic(spec, specError, source))];
}

/** Validates the promiser. libvirt builds file names from it, and `..` would escape libvirt's directories. */
function promiserErrors({ name, type, position }: EnvironmentPromise): Diagnostic[] {
  if (type === "xen" && name === "Domain-0") {
    const message = '"Domain-0" is the host itself, not a guest.';
    return [{ severity: "error", code: "PROMISER_NAME_UNUSABLE", message, position }];
  }
  if (isDoctorDomain(name)) {
    const message = `"${name}" is reserved for \`berth doctor\`: choose another name.`;
    return [{ severity: "error", code: "PROMISER_NAME_UNUSABLE", message, position }];
  }
  if (name !== "" && name !== "." && name !== ".." && !/[/\n]/.test(name)) return [];
  const message = `${JSON.stringify(name)} cannot be the name of a guest or network.`;
  return [{ severity: "error", code: "PROMISER_NAME_UNUSABLE", message, position }];
}

function toDiagnostic(spec: EnvironmentSpec, specError: SpecError, source: SourceLookup | undefined): Diagnostic {
  const { severity, code, message, offset, hint, length } = specError;
  return {
    severity,
    code,
    message,
    position: positionInSpec(spec, offset, source),
    ...(hint === undefined ? {} : { hint }),
    ...(length === undefined ? {} : { length }),
  };
}

function rootErrors(promise: EnvironmentPromise, root: XmlElement): readonly SpecError[] {
  const wanted = promise.kind === "guest" ? "domain" : "network";
  if (root.name !== wanted) {
    const message = `A promise of type ${promise.type} needs <${wanted}>, but the XML's root is <${root.name}>.`;
    return [error("SPEC_WRONG_ROOT", message, root, `<${wanted}>`)];
  }
  const common = [...nameErrors(promise.name, root), ...uuidErrors(root)];
  if (promise.kind === "network") return promise.type === "esx_net" ? [...common, ...readSwitch(root).errors] : common;
  const general = [...common, ...typeErrors(promise.type, root), ...memoryErrors(root), ...vcpuErrors(root)];
  return promise.type === "esx" && general.length === 0
    ? readMachine(root).errors
    : [...general, ...unsupportedFeatures(promise.type, root)];
}

function nameErrors(promiser: string, root: XmlElement): SpecError[] {
  const element = childNamed(root, "name");
  if (element === undefined) {
    const message = `The XML has no <name>; the promise is about "${promiser}".`;
    return [error("SPEC_NAME_MISSING", message, root, `<name>${promiser}</name>`)];
  }
  const name = textOf(element);
  if (name === promiser) return [];
  const isAlike = name.normalize("NFC") === promiser.normalize("NFC");
  const message = isAlike
    ? `The XML names "${name}", which looks like the promise's "${promiser}" and is not the same: they differ in Unicode normalization (ä as one character, or as a and a combining mark). Copy the name from one to the other.`
    : `The XML names "${name}", but the promise is about "${promiser}".`;
  return [error("SPEC_NAME_DIFFERS", message, element, `<name>${promiser}</name>`)];
}

function uuidErrors(root: XmlElement): SpecError[] {
  const element = uuidElement(root);
  if (element === undefined || normalUuid(textOf(element)) !== undefined) return [];
  return [error("SPEC_UUID_INVALID", `"${textOf(element)}" is not a UUID.`, element)];
}

function typeErrors(type: GuestType, root: XmlElement): SpecError[] {
  if (isCloudType(type)) return [];
  const stated = attributeOf(root, "type");
  const accepted = domainTypesOf[type];
  if (stated !== undefined && accepted.includes(stated)) return [];
  const hint = `<domain type='${accepted[0]}'>`;
  if (stated === undefined) return [error("SPEC_TYPE_MISSING", "<domain> has no type attribute.", root, hint)];
  const message = `<domain type='${stated}'> does not match environment_type "${type}".`;
  return [error("SPEC_TYPE_DIFFERS", message, root, hint)];
}

function memoryErrors(root: XmlElement): SpecError[] {
  const memory = childNamed(root, "memory");
  if (memory === undefined && !hasMemoryInCells(root)) {
    return [error("SPEC_MEMORY_MISSING", "The XML has no <memory>.", root, "<memory unit='MiB'>512</memory>")];
  }
  const sizes = ["memory", "currentMemory", "maxMemory"].flatMap((name) => childrenNamed(root, name));
  return sizes.flatMap(sizeErrors);
}

function hasMemoryInCells(root: XmlElement): boolean {
  const cpu = childNamed(root, "cpu");
  const numa = cpu === undefined ? undefined : childNamed(cpu, "numa");
  return numa !== undefined && childrenNamed(numa, "cell").some((cell) => attributeOf(cell, "memory") !== undefined);
}

function sizeErrors(element: XmlElement): SpecError[] {
  const unit = attributeOf(element, "unit");
  if (unit !== undefined && bytesPerUnit(unit) === undefined) {
    const message = `"${unit}" is not a unit of memory.`;
    return [error("SPEC_MEMORY_UNIT", message, element, "KiB, MiB, GiB, TiB or bytes")];
  }
  const kib = sizeKib(element);
  if (kib === undefined || kib === 0) {
    return [error("SPEC_MEMORY_SIZE", `<${element.name}> needs a whole number above 0.`, element)];
  }
  if (kib > 2 ** 43)
    return [{ ...error("SPEC_MEMORY_SIZE", `<${element.name}> is above 8 PiB.`, element), severity: "warning" }];
  if (kib >= memoryKibLow) return [];
  const message = `<${element.name}> is ${kib} KiB, less than 16 MiB; without a unit the number is KiB.`;
  return [{ ...error("SPEC_MEMORY_LOW", message, element), severity: "warning" }];
}

function vcpuErrors(root: XmlElement): SpecError[] {
  const element = childNamed(root, "vcpu");
  if (element === undefined) return [];
  const maximum = textOf(element);
  const current = attributeOf(element, "current") ?? maximum;
  const isValid = [maximum, current].every((count) => /^[1-9][0-9]{0,5}$/.test(count));
  if (!isValid) return [error("SPEC_VCPU_COUNT", "<vcpu> needs a whole number from 1 up.", element)];
  if (Number(current) <= Number(maximum)) return [];
  return [error("SPEC_VCPU_COUNT", `<vcpu current='${current}'> is above its maximum ${maximum}.`, element)];
}
