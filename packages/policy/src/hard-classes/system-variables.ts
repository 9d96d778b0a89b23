import { isJsonObject, type JsonObject } from "../evaluate/json-value.ts";
import { data, list, type PolicyValue, scalar } from "../evaluate/policy-value.ts";
import {
  type AbsentRow,
  type ArrayRow,
  type SystemVariableInput,
  systemVariableTable,
  type ValueRow,
} from "./system-variable-rows.ts";

/** A variable to define. For example, `sys.ipv4[eth0]` is `{ scope: "sys", name: "ipv4", index: "eth0" }`. */
export interface SystemVariable {
  readonly scope: "sys" | "const";
  readonly name: string;
  readonly index?: string;
  readonly value: PolicyValue;
}

export function systemVariables(facts: SystemVariableInput["facts"], entryFile: string): readonly SystemVariable[] {
  const slash = entryFile.lastIndexOf("/");
  const host = { facts, entryFile, entryDirectory: slash < 0 ? "." : entryFile.slice(0, Math.max(1, slash)) };
  return [...constants, ...[...systemVariableTable].flatMap(([name, row]) => variablesOf(name, row, host))];
}

function variablesOf(
  name: string,
  row: ValueRow | ArrayRow | AbsentRow,
  host: SystemVariableInput,
): readonly SystemVariable[] {
  if ("absent" in row) return [];
  const own = "value" in row ? row.value(host) : undefined;
  const unindexed = own === undefined ? [] : [{ scope: "sys", name, value: policyValue(own, row.type) } as const];
  const elements = row.elements?.(host) ?? [];
  return [
    ...unindexed,
    ...elements.map(([index, text]) => ({ scope: "sys", name, index, value: scalar(text) }) as const),
  ];
}

function policyValue(own: string | readonly string[] | JsonObject, type: string): PolicyValue {
  if (typeof own === "string") return scalar(own, type === "int" ? "int" : "string");
  return isJsonObject(own) ? data(own) : list(own);
}

/** Values of `$(const.*)`: characters that are hard to write in a policy string. */
export const constantStrings = { dollar: "$", at: "@", dirsep: "/", endl: "\n", n: "\n", r: "\r", t: "\t" };

const constants: readonly SystemVariable[] = Object.entries(constantStrings).map(([name, text]) => ({
  scope: "const",
  name,
  value: scalar(text),
}));
