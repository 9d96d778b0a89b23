import { type GuestAttribute, guestAttribute } from "@berth/model";
import { classExpressionDiagnostic, parseClassExpression } from "../class-expression/parse-class-expression.ts";
import { attributeProblems } from "../guest-environments/attribute-problem.ts";
import { definitionAndSize, sizeAttributes, suspendedNetwork } from "../guest-environments/guest-combinations.ts";
import {
  bodyAttributesOf,
  controlAttributesOf,
  type KnownAttribute,
  promiseAttributesOf,
} from "../language/language-names.ts";
import { type TextProblem, textProblem } from "../language/text-problem.ts";
import type { Attribute, Body, Bundle, PolicyFile, PolicyPromise, Value } from "../syntax/ast.ts";
import { positionInString } from "../syntax/parse-string.ts";
import { checkCalls } from "./check-calls.ts";
import type { FindingList } from "./finding-list.ts";
import { hasReference } from "./text-template.ts";

/** Also checks literals under false guards. Values that contain variables are validated once they are expanded. */
export function checkValues(files: readonly PolicyFile[], findings: FindingList): void {
  for (const file of files) {
    for (const block of file.blocks) {
      if (block.kind === "bundle") checkBundle(block, findings);
      if (block.kind === "body") checkBody(block, findings);
    }
  }
}

function checkBundle(bundle: Bundle, findings: FindingList): void {
  for (const section of bundle.sections) {
    const type = section.promiseType.text;
    const shapes = promiseAttributesOf(type);
    for (const promise of section.promises) {
      for (const attribute of promise.attributes) {
        const known = shapes?.get(attribute.name.text);
        if (known === undefined || known.shape === "body" || known.shape === "bundle")
          checkArguments(attribute.value, findings);
        else checkCalls(attribute.value, findings, expectedTypeOf(type, known));
        checkAttribute(type, attribute, known, findings);
      }
      if (type === "vars") checkVariablePromise(promise, findings);
      if (type === "guest_environments") checkGuestPromise(promise, findings);
    }
  }
}

/** Attributes common to all promise types are checked only in guest promises. */
function expectedTypeOf(promiseType: string, known: KnownAttribute): KnownAttribute | undefined {
  return known.common && promiseType !== "guest_environments" ? undefined : known;
}

/** Checks the calls in the arguments of a body or bundle reference. The reference itself is not a function call. */
function checkArguments(value: Value, findings: FindingList): void {
  if (value.kind === "call") for (const argument of value.args) checkCalls(argument, findings);
}

function checkBody(body: Body, findings: FindingList): void {
  const place = placeOf(body.bodyType.text);
  const isControl = body.name.text === "control";
  const table = isControl ? controlAttributesOf(body.bodyType.text) : bodyAttributesOf(body.bodyType.text);
  const isApplied =
    place !== undefined || (isControl ? ["common", "agent", "file"] : ["classes"]).includes(body.bodyType.text);
  if (place === "environment_resources") checkSizes(body, findings);
  for (const attribute of body.attributes) {
    const { text } = attribute.name;
    if (text === "inherit_from" || text === "service_bundle") checkArguments(attribute.value, findings);
    else if (text === "bundlesequence")
      for (const bundle of elementsOf(attribute.value)) checkArguments(bundle, findings);
    else checkCalls(attribute.value, findings, table?.get(text));
    const row = place === undefined ? undefined : guestAttribute(place, attribute.name.text);
    if (row !== undefined) checkRow(row, attribute.value, findings);
    checkText(attribute, table?.get(text), findings, isApplied);
    if (attribute.name.text === "env_spec_file" && place === "environment_resources")
      warnOfOldName(attribute, findings);
  }
}

/** Reports a size under the same guard as `env_spec`. Conflicts from inheritance are found during evaluation. */
function checkSizes(body: Body, findings: FindingList): void {
  for (const definition of body.attributes.filter(({ name }) => /^env_spec(?:_file)?$/.test(name.text))) {
    for (const size of body.attributes) {
      const isSize = (sizeAttributes as readonly string[]).includes(size.name.text);
      if (!isSize || size.guard?.text !== definition.guard?.text) continue;
      const { code, message, extras } = definitionAndSize(size, definition);
      findings.add(code, size.position, message, extras);
    }
  }
}

function elementsOf(value: Value): readonly Value[] {
  return value.kind === "list" ? value.elements : [value];
}

function placeOf(bodyType: string): GuestAttribute["place"] | undefined {
  return bodyType === "environment_resources" || bodyType === "environment_interface" || bodyType === "action"
    ? bodyType
    : undefined;
}

function warnOfOldName(attribute: Attribute, findings: FindingList): void {
  const message = "env_spec_file was renamed env_spec in CFEngine 3.3.0, which refuses the old name; write env_spec";
  findings.add("GUEST_RENAMED_ATTRIBUTE", attribute.position, message, {
    severity: "warning",
    hint: "env_spec",
    length: attribute.name.text.length,
  });
}

function checkAttribute(
  type: string,
  attribute: Attribute,
  known: KnownAttribute | undefined,
  findings: FindingList,
): void {
  const { name, value } = attribute;
  if (type === "guest_environments") {
    const row = guestAttribute("promise", name.text);
    if (row !== undefined) checkRow(row, value, findings);
  }
  const isCondition = conditionNames.has(name.text);
  if (isCondition || known?.rule?.kind === "class")
    for (const element of elementsOf(value)) checkExpression(element, type, isCondition, findings);
  checkText(attribute, known, findings);
}

const conditionNames: ReadonlySet<string> = new Set(["if", "ifvarclass", "unless"]);

/** @param isApplied false for a body that only CFEngine applies, and whose values it may therefore judge differently */
function checkText(
  { name, value }: Attribute,
  known: KnownAttribute | undefined,
  findings: FindingList,
  isApplied = true,
): void {
  const rule = known?.rule;
  if (rule === undefined || rule.kind === "class") return;
  for (const element of elementsOf(value)) {
    if (element.kind !== "string" || hasReference(element.text) || element.text.startsWith("@")) continue;
    const problem = textProblem(rule, element.text);
    if (problem !== undefined)
      findings.add(problem.code, element.position, `${name.text} ${problem.message}`, {
        ...hintOf(problem),
        ...(!isApplied && { severity: "warning" }),
      });
  }
}

function hintOf({ hint }: TextProblem): { readonly hint?: string } {
  return hint === undefined ? {} : { hint };
}

function checkRow(row: GuestAttribute, value: Value, findings: FindingList): void {
  if (value.kind !== "string" || hasReference(value.text)) return;
  for (const problem of attributeProblems(row, value.text)) {
    findings.add(problem.code, value.position, problem.message, problem);
  }
}

/** Characters that CFEngine accepts in the condition of a `classes` promise. `if` accepts any character. */
const conditionCharacters = /^[\w!&@$|.()[\]{}:]+$/;

/**
 * Validates a literal class expression. CFEngine accepts many malformed expressions, and either evaluates their valid
 * prefix or treats them as false. Such an expression is an error in a guest promise or if CFEngine rejects it too, and
 * otherwise a warning.
 */
function checkExpression(value: Value, promiseType: string, isCondition: boolean, findings: FindingList): void {
  if (value.kind !== "string" || hasReference(value.text) || value.text.startsWith("@")) return;
  const parsed = parseClassExpression(value.text);
  if (parsed.ok) return;
  const { code, index } = parsed.error;
  const found = classExpressionDiagnostic({ ...parsed.error, index: 0 }, positionInString(value, index));
  const isAccepted = isCondition
    ? index > 0 && /_(?:MISSING_OPERATOR|BAD_CHARACTER|EXTRA_PARENTHESIS)$/.test(code)
    : conditionCharacters.test(value.text);
  findings.addDiagnostic({
    ...found,
    severity: promiseType === "guest_environments" || !isAccepted ? "error" : "warning",
  });
}

const variableTypes: ReadonlySet<string> = new Set(["string", "int", "real", "slist", "ilist", "rlist", "data"]);

/** Variable names that CFEngine reserves for its special variables. */
const reservedNames = /^(?:this|promiser|handle|promise_(?:filename|dirname|linenumber))$/;

const misplacedDot = /\..*\.|^\.|\.$/;

function checkVariablePromise(promise: PolicyPromise, findings: FindingList): void {
  const { text } = promise.promiser;
  if (reservedNames.test(text)) {
    const message = `${text} is a reserved variable name; choose another name`;
    findings.add("POLICY_INVALID_VARIABLE_NAME", promise.position, message);
  } else if (misplacedDot.test(text.replaceAll(/\[[^\]]*\]|\$[({][^)}]*[)}]/g, ""))) {
    const message = `${text} cannot be a variable's name: only one dot is allowed, between bundle and variable`;
    findings.add("POLICY_INVALID_VARIABLE_NAME", promise.position, message);
  }
  const typed = promise.attributes.filter((attribute) => variableTypes.has(attribute.name.text));
  const [first, second] = typed;
  if (first === undefined) {
    const message = `the variable ${promise.promiser.text} has no value; write string => "...", slist => { ... } or another type`;
    findings.add("POLICY_VARIABLE_WITHOUT_VALUE", promise.position, message, { severity: "warning" });
  } else if (second !== undefined && second.name.text !== first.name.text) {
    const message = `the variable ${promise.promiser.text} cannot be ${first.name.text} and ${second.name.text} at once`;
    findings.add("POLICY_TWO_TYPES", second.position, message);
  }
  for (const { value } of typed) {
    if (value.kind !== "name" || /^[-+]?\d+[kmgKMG]?$/.test(value.text)) continue;
    const message = "a string must be quoted; without quotes this is the name of a body or a bundle";
    findings.add("POLICY_UNQUOTED_VALUE", value.position, message, { severity: "warning", hint: `"${value.text}"` });
  }
}

function checkGuestPromise(promise: PolicyPromise, findings: FindingList): void {
  const literal = (name: string) => promise.attributes.find((attribute) => attribute.name.text === name)?.value;
  const [type, state] = [literal("environment_type"), literal("environment_state")];
  const suspended =
    type?.kind === "string" && state?.kind === "string" ? suspendedNetwork(type.text, state.text) : undefined;
  if (suspended !== undefined && state !== undefined) {
    findings.add(suspended.code, state.position, suspended.message, suspended.extras);
  }
  if (!promise.attributes.some((attribute) => attribute.name.text === "environment_host")) {
    const message = `${JSON.stringify(promise.promiser.text)} does not say where it is to run: environment_host is missing`;
    findings.add("GUEST_HOST_MISSING", promise.position, message);
  }
}
