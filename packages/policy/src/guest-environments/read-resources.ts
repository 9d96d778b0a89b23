import {
  type EnvironmentResources,
  type EnvironmentSpec,
  type GuestAttributeAt,
  guestAttribute,
  isCloudType,
  type SourcePosition,
} from "@berth/model";
import { evaluateValue } from "../evaluate/evaluate-value.ts";
import type { PolicyWorld } from "../evaluate/policy-world.ts";
import { hasReference } from "../evaluate/text-template.ts";
import { parseInteger } from "../functions/number-text.ts";
import { attributeProblems, datastoreDisk, imageId } from "./attribute-problem.ts";
import type { AttributeReader } from "./environment-attributes.ts";
import { definitionAndSize, sizeAttributes } from "./guest-combinations.ts";
import { statedFields } from "./stated-fields.ts";

export function readResources(reader: AttributeReader, world: PolicyWorld, type: string): EnvironmentResources {
  const resources = statedFields<EnvironmentResources>({
    cpus: integer(reader, "env_cpus"),
    memoryKib: integer(reader, "env_memory"),
    diskMb: integer(reader, "env_disk"),
    baseline: readBaseline(reader, type),
    spec: readSpec(reader, world),
  });
  refuseSizes(reader);
  return resources;
}

function integer(reader: AttributeReader, name: GuestAttributeAt<"environment_resources">["name"]): number | undefined {
  const read = reader.text("environment_resources", name);
  return read === undefined ? undefined : parseInteger(read.text)?.value;
}

function readBaseline(reader: AttributeReader, type: string): string | undefined {
  const read = reader.text("environment_resources", "env_baseline");
  const form = isCloudType(type) ? imageId : type === "esx" ? datastoreDisk : /^\//;
  if (read === undefined || form.test(read.text)) return read?.text;
  const needed = isCloudType(type)
    ? "the id of an image, such as ami-0123456789abcdef0"
    : type === "esx"
      ? "a disk in a datastore, such as [datastore1] images/debian.vmdk"
      : "an absolute path";
  const message = `env_baseline of type ${type} must be ${needed}, not ${JSON.stringify(read.text)}`;
  reader.fail("GUEST_BASELINE_OF_OTHER_TYPE", read.position, message);
  return undefined;
}

function refuseSizes(reader: AttributeReader): void {
  const definition =
    reader.raw("environment_resources", "env_spec") ?? reader.raw("environment_resources", "env_spec_file");
  for (const name of sizeAttributes) {
    const size = reader.raw("environment_resources", name);
    if (size === undefined || definition === undefined) continue;
    const { code, message, extras } = definitionAndSize(size.attribute, definition.attribute);
    reader.fail(code, size.attribute.position, message, extras);
  }
}

function readSpec(reader: AttributeReader, world: PolicyWorld): EnvironmentSpec | undefined {
  const named = reader.raw("environment_resources", "env_spec");
  const found = named ?? reader.raw("environment_resources", "env_spec_file");
  if (found === undefined) return undefined;
  const name = found.attribute.name.text;
  const position = found.attribute.value.position;
  const value = evaluateValue(found.attribute.value, found.context);
  if (value?.kind !== "scalar") {
    const problem = `the value of ${name} is not known on this host`;
    reader.fail("GUEST_SPEC_UNKNOWN", position, problem, { severity: "warning" });
    return { xml: "", problem, position };
  }
  const row = guestAttribute("environment_resources", name);
  const problems = row === undefined ? [] : attributeProblems(row, value.text);
  for (const problem of problems) reader.fail(problem.code, position, problem.message, problem);
  if (problems.length > 0) return undefined;
  if (hasReference(value.text)) warnOfUnknown(reader, name, value.text, position);
  return value.text.trim().startsWith("/")
    ? readSpecFile(value.text.trim(), position, reader, world)
    : { xml: value.text, position };
}

/** An unresolved variable is only a warning, because the XML may contain a literal `$(...)`. */
function warnOfUnknown(reader: AttributeReader, name: string, text: string, position: SourcePosition): void {
  const reference = /\$[({][^\s(){}]*[)}]/.exec(text)?.[0] ?? "$(...)";
  const message = `${name} contains the unknown variable ${reference}, which stays in the definition as it is`;
  reader.fail("POLICY_UNRESOLVED_VARIABLE", position, message, { severity: "warning" });
}

/** A missing file fails only this promise, because it may exist only on the hosts that run the guest. */
function readSpecFile(
  path: string,
  position: SourcePosition,
  reader: AttributeReader,
  world: PolicyWorld,
): EnvironmentSpec {
  const file = world.readFile(path);
  if (!file.ok) {
    const problem = `cannot read the definition ${path}: ${file.error}`;
    reader.fail("GUEST_SPEC_FILE_UNREADABLE", position, problem, { severity: "warning" });
    return { xml: "", path, problem, position };
  }
  const guessed = guessedLine(file);
  if (guessed !== undefined) {
    const problem = `${path}:${guessed} is not UTF-8, and the XML states no other encoding; state it in the first line (<?xml version="1.0" encoding="ISO-8859-1"?>), or save it as UTF-8`;
    reader.fail("GUEST_SPEC_FILE_UNREADABLE", position, problem, { severity: "warning" });
    return { xml: "", path, problem, position };
  }
  if (/^\s*[<{]/.test(file.text)) return { xml: file.text, path, position };
  const problem = `${path} is not libvirt XML: it does not start with <`;
  reader.fail("GUEST_SPEC_FILE_UNREADABLE", position, problem, { severity: "warning" });
  return { xml: "", path, problem, position };
}

/** The first line, from 1, whose encoding had to be guessed. libvirt assumes UTF-8 if the XML declares none. */
function guessedLine({ text, encoding }: { readonly text: string; readonly encoding?: string }): number | undefined {
  if (encoding !== "Windows-1252" || /^\s*<\?xml\s[^>]*\bencoding\b/.test(text)) return undefined;
  return text.slice(0, text.search(/[^\0-\x7f]/)).split("\n").length;
}
