import type { Severity } from "@berth/model";
import { argumentProblem } from "../functions/argument-problem.ts";
import { functionTable } from "../functions/function-table.ts";
import type { PolicyFunction } from "../functions/function-types.ts";
import type { AttributeType, TextRule } from "../language/attribute-type.ts";
import type { Call, Name, StringLiteral, Value } from "../syntax/ast.ts";
import { closestWord } from "../syntax/closest-word.ts";
import type { FindingList } from "./finding-list.ts";
import { scalar } from "./policy-value.ts";
import { hasReference } from "./text-template.ts";

/** Depth at which the static check stops. Calls nested deeper are reported during evaluation. */
const nestingMax = 64;

/** `wanted` is undefined for attributes common to all promises, whose calls CFEngine does not check in advance. */
export function checkCalls(value: Value, findings: FindingList, wanted?: AttributeType, depth = 0): void {
  if (depth > nestingMax) return;
  if (value.kind === "list") for (const element of value.elements) checkCalls(element, findings, wanted, depth + 1);
  if (value.kind !== "call") return;
  const called = functionTable.get(value.name.text);
  if (called === undefined) reportUnknown(value, findings, wanted === undefined ? "warning" : "error");
  else if (wanted !== undefined && !acceptsReturnType(called, wanted)) reportResult(value, called, findings);
  else checkCall(value, called, findings);
  if (called?.absent !== undefined) reportAbsent(value, called.absent, findings);
  for (const argument of value.args) checkCalls(argument, findings, undefined, depth + 1);
}

/** Return types that a scalar or list attribute accepts, by validation rule. A menu option accepts no call. */
const acceptedReturnTypes: Readonly<
  Record<TextRule["kind"] | "text", { readonly scalar: string; readonly list: string }>
> = {
  text: { scalar: "string int real class", list: "slist string" },
  pattern: { scalar: "string int real class", list: "slist string" },
  words: { scalar: "", list: "" },
  int: { scalar: "int", list: "ilist int" },
  real: { scalar: "real", list: "rlist real" },
  range: { scalar: "range", list: "" },
  class: { scalar: "class string", list: "class" },
};

function acceptsReturnType({ returns }: PolicyFunction, { shape, rule }: AttributeType): boolean {
  const type = returns === "any" ? "string" : returns;
  if (shape === "container") return type === "data";
  if (shape !== "scalar" && shape !== "list") return true;
  return acceptedReturnTypes[rule?.kind ?? "text"][shape].split(" ").includes(type);
}

const resultNames: Readonly<Record<PolicyFunction["returns"], string>> = {
  any: "a string",
  class: "yes or no",
  data: "a container",
  ilist: "a list of whole numbers",
  int: "a whole number",
  range: "a range",
  real: "a number",
  rlist: "a list of numbers",
  slist: "a list",
  string: "a string",
};

function reportResult(call: Call, { returns }: PolicyFunction, findings: FindingList): void {
  const name = call.name.text;
  const message = `${name} returns ${resultNames[returns]}, which this attribute does not accept; assign it to a variable and use that here`;
  findings.add("POLICY_TYPE_MISMATCH", call.position, message, { length: name.length });
}

function reportUnknown(call: Call, findings: FindingList, severity: Severity): void {
  const name = call.name.text;
  const hint = closestWord(name, [...functionTable.keys()]);
  findings.add("POLICY_UNKNOWN_FUNCTION", call.position, `there is no function ${name}`, {
    severity,
    length: name.length,
    ...(hint === undefined ? {} : { hint }),
  });
}

function reportAbsent(call: Call, why: string, findings: FindingList): void {
  const name = call.name.text;
  const message = `the function ${name} is not implemented by Berth (${why}): what depends on it stays unknown`;
  findings.add("POLICY_FUNCTION_NOT_AVAILABLE", call.position, message, { severity: "warning", length: name.length });
}

function checkCall(call: Call, called: PolicyFunction, findings: FindingList): void {
  const name = call.name.text;
  const max = called.variadic === true ? Number.POSITIVE_INFINITY : called.parameters.length;
  const min = called.parameters.length - (called.optional ?? 0);
  const given = call.args.length;
  if (given < min || given > max) {
    const names = called.parameters.map((parameter) => parameter.name).join(", ");
    const wanted =
      max === Number.POSITIVE_INFINITY ? `at least ${min}` : min === max ? String(max) : `${min} to ${max}`;
    const message = `${name} takes ${wanted} argument${wanted === "1" ? "" : "s"} (${names}), not ${given}`;
    findings.add("POLICY_ARGUMENT_COUNT", call.position, message, { length: name.length });
    return;
  }
  if (name === "ifelse" && given % 2 === 0) {
    const message = "ifelse takes an odd number of arguments: pairs of class and value, then the last value";
    findings.add("POLICY_ARGUMENT_COUNT", call.position, message, { length: name.length });
  }
  for (const [index, argument] of call.args.entries()) checkArgument(name, called, index, argument, findings);
}

function checkArgument(
  name: string,
  called: PolicyFunction,
  index: number,
  argument: Value,
  findings: FindingList,
): void {
  const parameter = called.parameters[Math.min(index, called.parameters.length - 1)];
  if (parameter === undefined || !isLiteral(argument, parameter.type) || hasReference(argument.text)) return;
  const problem = argumentProblem(parameter, scalar(argument.text));
  // A relative path merely matches no file, which does not justify rejecting the policy.
  const severity = parameter.type === "path" ? "warning" : "error";
  if (problem !== undefined)
    findings.add("POLICY_ARGUMENT_TYPE", argument.position, `${name}: ${problem}`, { severity });
}

function isLiteral(argument: Value, type: string): argument is StringLiteral | Name {
  return argument.kind === "string" || (argument.kind === "name" && type === "int" && /^\d+$/.test(argument.text));
}
