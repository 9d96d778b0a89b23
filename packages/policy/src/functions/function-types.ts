import type { Diagnostic, SourcePosition } from "@berth/model";
import type { PolicyType, PolicyValue } from "../evaluate/policy-value.ts";
import type { PolicyWorld } from "../evaluate/policy-world.ts";
import type { ArrayElement } from "../evaluate/variable-table.ts";
import type { HostFacts } from "../hard-classes/host-facts.ts";
import type { Value } from "../syntax/ast.ts";

/**
 * Type of a function parameter.
 * - `list`: a list or data container, passed by value, by name or as inline JSON.
 * - `name`: the name of a variable.
 * - `class`: a class expression.
 * - `lazy`: a string that the function itself expands for each item.
 */
export type ParameterType = "string" | "int" | "real" | "list" | "name" | "class" | "path" | "regex" | "lazy";

export interface Parameter {
  readonly name: string;
  readonly type: ParameterType;
  readonly options?: readonly string[];
  /** For `int`: the inclusive bounds. @default any non-negative integer */
  readonly range?: readonly [min: number, max: number];
}

export interface Argument {
  /** Value of a scalar. Empty for lists and data containers. */
  readonly text: string;
  readonly value: PolicyValue;
  readonly position: SourcePosition;
  /** The unevaluated argument, for `lazy` parameters. */
  readonly source: Value;
}

/** The part of the evaluator that functions may access. */
export interface FunctionContext {
  readonly facts: HostFacts;
  readonly world: PolicyWorld;
  readonly allowCommands: boolean;
  /** Evaluates a class expression. A malformed expression is reported. */
  holds(expression: string, position: SourcePosition): boolean;
  classNames(): readonly string[];
  /** Looks up a variable in the scope of the calling bundle. */
  variable(name: string): PolicyValue | undefined;
  arrayElements(name: string): readonly ArrayElement[];
  /** Returns the qualified names of all variables. */
  variableNames(): readonly string[];
  /** Includes implicit tags such as `source=promise`. Returns `undefined` if the name does not exist. */
  tagsOf(kind: "variable" | "class" | "bundle", name: string): readonly string[] | undefined;
  setArray(name: string, elements: readonly ArrayElement[]): void;
  /** Defines a class in the calling bundle's namespace, which is the scope of classes from modules. */
  defineClass(name: string): void;
  /** Returns the qualified names of all bundles. */
  bundleNames(): readonly string[];
  /** `names` are additional bindings, such as `this`. Returns `undefined` if the result is not a scalar. */
  expandLazily(source: Value, names: Readonly<Record<string, string>>): string | undefined;
  spend(patternSteps: number): void;
  /** cf-agent may compute another result, or the data has a `fault`. `what` completes "this depends on ...". */
  recordUncertainty(what: string, position: SourcePosition, fault?: Pick<Diagnostic, "code" | "severity">): void;
  /** Adds a diagnostic for the call. The severity defaults to `error`. */
  fail(code: string, message: string, position: SourcePosition, severity?: "error" | "warning"): void;
}

/** A Boolean for predicates, or `undefined` if the call failed or is still unresolved. */
export type FunctionResult = PolicyValue | boolean | undefined;

export interface PolicyFunction {
  readonly parameters: readonly Parameter[];
  /** Number of trailing parameters that are optional. @default 0 */
  readonly optional?: number;
  readonly variadic?: boolean;
  /** `class` is a Boolean that can be used as a class expression. `any` depends on the arguments. */
  readonly returns: PolicyType | "class" | "any" | "range";
  /** Reason why Berth does not implement the function. Calls are still checked, but stay unresolved. */
  readonly absent?: string;
  /** @default false: as in CFEngine, a call with unresolved variables in its arguments is deferred */
  readonly takesUnresolved?: boolean;
  apply(args: readonly Argument[], context: FunctionContext, position: SourcePosition): FunctionResult;
}

export type FunctionFamily = Readonly<Record<string, PolicyFunction>>;

export function parameter(name: string, type: ParameterType = "string", options?: readonly string[]): Parameter {
  return options === undefined ? { name, type } : { name, type, options };
}

export function signedParameter(name: string): Parameter {
  return { name, type: "int", range: [-99_999_999_999, 99_999_999_999] };
}

export function textAt(args: readonly Argument[], index: number): string {
  return args[index]?.text ?? "";
}
