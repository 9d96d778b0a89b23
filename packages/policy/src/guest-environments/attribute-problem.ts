import { formatSize, type GuestAttribute, memoryKibSuspicious } from "@berth/model";
import { parseClassExpression } from "../class-expression/parse-class-expression.ts";
import { parseInteger } from "../functions/number-text.ts";
import { closestWord } from "../syntax/closest-word.ts";
import { classOfHostName } from "./host-name.ts";

/** ID of a cloud image: `ami-` in EC2, `emi-` in Eucalyptus. */
export const imageId = /^[ae]mi-[0-9a-f]+$/;

/** A disk in a vSphere datastore, such as `[datastore1] images/debian.vmdk`. */
export const datastoreDisk = /^\[[^\]]+\] [^/].*\.vmdk$/;

export interface AttributeProblem {
  readonly code: string;
  readonly severity: "error" | "warning";
  readonly message: string;
  readonly hint?: string;
}

export function attributeProblems(attribute: GuestAttribute, text: string): readonly AttributeProblem[] {
  switch (attribute.type) {
    case "option":
      return optionProblems(attribute, text);
    case "int":
      return integerProblems(attribute, text);
    case "class":
      return classProblems(attribute, text);
    case "path":
      return text.startsWith("/") || imageId.test(text) || datastoreDisk.test(text)
        ? []
        : [notAbsolute(attribute, text)];
    case "spec":
      return specProblems(attribute, text);
    case "text":
    case "list":
    case "body":
      return [];
  }
}

function error(code: string, message: string, hint?: string): AttributeProblem {
  return { code, severity: "error", message, ...(hint === undefined ? {} : { hint }) };
}

function optionProblems(attribute: GuestAttribute, text: string): readonly AttributeProblem[] {
  const options = attribute.options ?? [];
  if (!options.includes(text)) {
    const message = `${attribute.name} must be one of ${options.join(", ")}, not ${JSON.stringify(text)}`;
    return [error("GUEST_UNKNOWN_OPTION", message, closestWord(text, options))];
  }
  if (attribute.name !== "environment_type" || text !== "vbox") return [];
  const message =
    "VirtualBox guests belong to a user's session, which the agent cannot access: the promise fails unless uris.vbox names a libvirt that has them";
  return [{ code: "GUEST_TYPE_NOT_SUPPORTED", severity: "warning", message, hint: "kvm" }];
}

function integerProblems(attribute: GuestAttribute, text: string): readonly AttributeProblem[] {
  const number = parseInteger(text);
  if (number === undefined) {
    return [error("GUEST_NOT_A_NUMBER", `${attribute.name} must be a whole number, not ${JSON.stringify(text)}`)];
  }
  const [min, max] = attribute.range ?? [0, Number.MAX_SAFE_INTEGER];
  const isForever = attribute.place === "action" && number.value === Number.POSITIVE_INFINITY;
  if ((number.value < min || number.value > max) && !isForever) {
    const meaning = number.suffix === "" ? "" : ` (that is ${number.value})`;
    const message = `${attribute.name} must be from ${min} to ${max}, not ${text}${meaning}`;
    return [error("GUEST_OUT_OF_RANGE", message)];
  }
  // Nobody means a disk of a few KiB, so the suffix k is a deliberate factor.
  if (attribute.name === "env_disk" && !/^k?$/i.test(number.suffix)) {
    const message = `env_disk is in MiB and the suffix multiplies it: ${text} is ${sizeText(number.value * 1024)}, and a disk never shrinks`;
    return [{ code: "GUEST_DISK_SUFFIX", severity: "warning", message }];
  }
  return attribute.name === "env_memory" ? memoryProblems(text, number.value, number.suffix) : [];
}

/** Warns about a common CFEngine pitfall: `env_memory` is already in KiB, and a suffix multiplies it again. */
function memoryProblems(text: string, kib: number, suffix: string): readonly AttributeProblem[] {
  if (kib < memoryKibSuspicious) {
    const hint = kib >= 16 ? String(kib * 1024) : undefined;
    const message = `env_memory is in KiB: ${text} is ${sizeText(kib)}, hardly enough for any guest`;
    return [{ code: "GUEST_MEMORY_SMALL", severity: "warning", message, ...(hint === undefined ? {} : { hint }) }];
  }
  if (suffix === "") return [];
  const message = `env_memory is in KiB and the suffix multiplies it: ${text} is ${sizeText(kib)}`;
  return [{ code: "GUEST_MEMORY_SUFFIX", severity: "warning", message }];
}

function sizeText(kib: number): string {
  return formatSize(kib * 1024, { unitMin: "KiB", unitMax: "TiB" });
}

function classProblems(attribute: GuestAttribute, text: string): readonly AttributeProblem[] {
  if (/^\w+$/.test(text)) return [];
  const named = classOfHostName(text);
  if (named !== undefined) return [hostByName(attribute, text, named)];
  const parsed = parseClassExpression(text);
  if (parsed.ok) return [];
  return [error("GUEST_INVALID_HOST_CLASS", `${attribute.name}: ${parsed.error.message}`, parsed.error.hint)];
}

/** Shared by the static check and by evaluation, when the host's domain is known. */
export function hostByName({ name }: GuestAttribute, text: string, named: string): AttributeProblem {
  const message = `${name} takes a class; ${text} is taken as the class ${named} of the host with that name or address`;
  return { code: "GUEST_HOST_BY_NAME", severity: "warning", message, hint: named };
}

function notAbsolute(attribute: GuestAttribute, text: string): AttributeProblem {
  return error("GUEST_PATH_NOT_ABSOLUTE", `${attribute.name} must be an absolute path, not ${JSON.stringify(text)}`);
}

function specProblems(attribute: GuestAttribute, text: string): readonly AttributeProblem[] {
  const trimmed = text.trim();
  if (/^[<{/]/.test(trimmed)) return [];
  const found = trimmed === "" ? "it is empty" : `it starts with ${JSON.stringify(trimmed.slice(0, 20))}`;
  return [
    error(
      "GUEST_SPEC_UNREADABLE",
      `${attribute.name} must be libvirt XML (for ec2 the JSON of a request), or the absolute path of a file with it; ${found}`,
    ),
  ];
}
