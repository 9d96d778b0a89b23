/** Validates the JSON of a cloud guest without the cloud. EC2 would report errors one at a time, and only at launch. */
import { positionInSpec, type SourceLookup } from "@berth/domain-xml";
import type { Diagnostic, GuestPromise } from "@berth/model";
import { requestKeys, reservedKeys } from "./request-keys.ts";

interface RequestError {
  readonly severity?: "warning";
  readonly code: string;
  readonly message: string;
  readonly offset: number;
  readonly hint?: string;
}

/** Never throws. `source` returns policy source by file name. */
export function checkRequest(promise: GuestPromise, source?: SourceLookup): readonly Diagnostic[] {
  const { spec } = promise.resources;
  if (spec === undefined) return [];
  return errorsIn(promise.type, spec.xml).map(({ offset, severity, ...rest }) => ({
    severity: severity ?? "error",
    ...rest,
    position: positionInSpec(spec, offset, source),
  }));
}

function errorsIn(type: string, text: string): readonly RequestError[] {
  const start = text.search(/\S/);
  if (text[start] === "<") {
    const message = `A guest of type ${type} is described by the JSON of a RunInstances request; this is libvirt XML.`;
    return [{ code: "SPEC_NOT_JSON", message, offset: start, hint: '{ "ImageId": "ami-...", "InstanceType": "..." }' }];
  }
  const parsed = parseRequest(text);
  if ("fault" in parsed) {
    return [{ code: "SPEC_JSON_INVALID", message: `The JSON cannot be read: ${parsed.fault}.`, offset: parsed.offset }];
  }
  const at = (key: string) => Math.max(start, text.search(new RegExp(`"${key}"\\s*:`)));
  return Object.entries(parsed.request).flatMap(([key, value]) => {
    const problem = keyError(key) ?? valueError(key, value);
    return problem === undefined ? [] : [{ ...problem, offset: at(key) }];
  });
}

type ParameterError = Omit<RequestError, "offset">;

function keyError(key: string): ParameterError | undefined {
  if (reservedKeys.includes(key)) {
    return { code: "SPEC_KEY_RESERVED", message: `${key} is set by Berth, so that a promise has one instance.` };
  }
  if ((requestKeys as readonly string[]).includes(key)) return undefined;
  const hint = requestKeys.find((known) => known.toLowerCase() === key.toLowerCase());
  const message = `${JSON.stringify(key)} is not a RunInstances parameter that a promise can set.`;
  return { code: "SPEC_KEY_UNKNOWN", message, ...(hint === undefined ? {} : { hint }) };
}

const lists =
  /^(?:BlockDeviceMappings|Ipv6Addresses|LicenseSpecifications|NetworkInterfaces|SecurityGroup.*|TagSpecifications)$/;
const objects = /(?:Options|Specification|Monitoring|Placement|IamInstanceProfile|LaunchTemplate)$/;
const flags = /^(?:Disable.*|EbsOptimized|Enable.*)$/;

function valueError(key: string, value: unknown): ParameterError | undefined {
  const wanted = lists.test(key)
    ? "a list"
    : objects.test(key)
      ? "an object"
      : flags.test(key)
        ? "true or false"
        : key === "Ipv6AddressCount"
          ? "a number"
          : "a string";
  if (kindOf(value) !== wanted) return { code: "SPEC_VALUE_INVALID", message: `${key} must be ${wanted}.` };
  if (key !== "InstanceInitiatedShutdownBehavior" || value !== "terminate") return undefined;
  const message =
    "An instance that is terminated when it powers off is recreated by the next convergence run, with a new disk.";
  return { severity: "warning", code: "SPEC_TERMINATES", message, hint: "stop" };
}

function kindOf(value: unknown): string {
  if (Array.isArray(value)) return "a list";
  if (typeof value === "boolean") return "true or false";
  if (typeof value === "string") return "a string";
  return typeof value === "number" ? "a number" : value === null ? "null" : "an object";
}

export function parseRequest(
  text: string,
): { readonly request: Readonly<Record<string, unknown>> } | { readonly fault: string; readonly offset: number } {
  try {
    const request: unknown = JSON.parse(text);
    if (kindOf(request) === "an object") return { request: request as Record<string, unknown> };
    return { fault: `it is ${kindOf(request)}, and an object is needed`, offset: 0 };
  } catch (error) {
    const fault = (error as SyntaxError).message.replace(/ in JSON at position.*| is not valid JSON$/, "");
    return { fault: fault.replace(/, (?:\.\.\.)?".*$/s, ""), offset: faultOffset(text) };
  }
}

/** JSON.parse does not report an offset for every error, so this bisects for the longest valid prefix. */
function faultOffset(text: string): number {
  let [good, bad] = [0, text.length];
  while (bad - good > 1) {
    const middle = (good + bad) >> 1;
    if (isValidPrefix(text.slice(0, middle))) good = middle;
    else bad = middle;
  }
  return isValidPrefix(text) ? text.length : good;
}

function isValidPrefix(prefix: string): boolean {
  try {
    JSON.parse(prefix);
    return true;
  } catch (error) {
    const { message } = error as SyntaxError;
    const position = Number(/position (\d+)/.exec(message)?.[1] ?? -1);
    return /Unterminated|end of JSON/.test(message) || position >= prefix.length;
  }
}
