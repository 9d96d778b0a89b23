import type { PolicyValue } from "../evaluate/policy-value.ts";
import type { Parameter } from "./function-types.ts";
import { parseLenientInteger } from "./number-text.ts";

export function argumentProblem(parameter: Parameter, value: PolicyValue): string | undefined {
  if (value.kind !== "scalar") {
    return takesCollections(parameter) ? undefined : `${parameter.name} must be a string, not a list`;
  }
  if (parameter.options !== undefined && !parameter.options.includes(value.text)) {
    return `${parameter.name} must be one of ${parameter.options.join(", ")}, not ${JSON.stringify(value.text)}`;
  }
  if (parameter.type === "int") return numberProblem(parameter, value.text);
  if (parameter.type === "path" && !value.text.startsWith("/")) {
    return `${parameter.name} must be an absolute path, not ${JSON.stringify(value.text)}`;
  }
  return undefined;
}

function numberProblem({ name, range }: Parameter, text: string): string | undefined {
  const number = parseLenientInteger(text);
  if (number === undefined) return `${name} must be a whole number, not ${JSON.stringify(text)}`;
  const [min, max] = range ?? [0, Number.POSITIVE_INFINITY];
  if (number >= min && number <= max) return undefined;
  return `${name} must be ${range === undefined ? "0 or more" : `from ${min} to ${max}`}, not ${text}`;
}

function takesCollections(parameter: Parameter): boolean {
  return (
    parameter.type === "list" || parameter.type === "lazy" || parameter.name === "string" || parameter.name === "value"
  );
}
