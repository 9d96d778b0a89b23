/** Validation, completion, hover text and spelling suggestions all derive from the tables in this directory. */

export type AttributeShape = "scalar" | "list" | "container" | "body" | "bundle" | "any";

/** Constraint on a scalar value, or on each element of a list. */
export type TextRule =
  /** One of a fixed set of values, which CFEngine calls a menu option. */
  | { readonly kind: "words"; readonly words: readonly string[] }
  | { readonly kind: "int" | "real" | "range"; readonly min: number; readonly max: number }
  | { readonly kind: "pattern"; readonly pattern: RegExp; readonly wanted: string }
  /** A class expression, or a function that returns a Boolean. */
  | { readonly kind: "class" };

export interface AttributeType {
  readonly shape: AttributeShape;
  readonly rule?: TextRule;
}

export type AttributeRow = readonly [type: AttributeType, doc: string];

export type AttributeRows = Readonly<Record<string, AttributeRow>>;

export interface TypeRow {
  readonly doc: string;
  readonly attributes: AttributeRows;
}

export const text: AttributeType = { shape: "scalar" };
export const texts: AttributeType = { shape: "list" };
/** A reference to a body whose type is the attribute's name. */
export const body: AttributeType = { shape: "body" };
export const bundle: AttributeType = { shape: "bundle" };
/** A data container: a function result, or a JSON or YAML string. */
export const container: AttributeType = { shape: "container" };
export const anything: AttributeType = { shape: "any" };

export function oneOf(...words: readonly string[]): AttributeType {
  return { shape: "scalar", rule: { kind: "words", words } };
}

export function someOf(...words: readonly string[]): AttributeType {
  return { shape: "list", rule: { kind: "words", words } };
}

/** A Boolean, in any of CFEngine's spellings. */
export const yesNo = oneOf("true", "false", "yes", "no", "on", "off");

/** CFEngine's upper limit for integers. */
const numberMax = 99_999_999_999;

export function int(min = 0, max = numberMax): AttributeType {
  return { shape: "scalar", rule: { kind: "int", min, max } };
}

export const integer = int(-numberMax, numberMax);

export function real(min: number, max: number): AttributeType {
  return { shape: "scalar", rule: { kind: "real", min, max } };
}

/** An integer range, written as `"1,5"` or with `irange`. */
export function between(min = 0, max = numberMax): AttributeType {
  return { shape: "scalar", rule: { kind: "range", min, max } };
}

/** A string that matches `pattern`. `wanted` describes the pattern in error messages. */
export function like(pattern: RegExp, wanted: string): AttributeType {
  return { shape: "scalar", rule: { kind: "pattern", pattern, wanted } };
}

export function listOf({ rule }: AttributeType): AttributeType {
  return rule === undefined ? texts : { shape: "list", rule };
}

/** An absolute path. CFEngine allows a leading quote, for programs with spaces in their names. */
export const path = like(/^"?\/.*$/, "an absolute path");
export const nonEmpty = like(/^.+$/, "a non-empty string");
/** A class or variable name, which may contain variable references. */
export const name = like(/^[\w$(){}[\].:]+$/, "a name of letters, digits and _");
export const codes = listOf(like(/^[-\d_$(){}[\].]+$/, "an exit code"));
export const condition: AttributeType = { shape: "scalar", rule: { kind: "class" } };
/** File permissions in chmod syntax. */
export const mode = like(
  /^(?:[0-7]{1,5}|[augo]*[-+=][rwxst]*(?:,[augo]*[-+=][rwxst]*)*)$/,
  'a mode such as "640" or "u=rw,g=r"',
);
export const mail = like(/^.*@.*$/, "an email address");
export const facility = oneOf(
  "LOG_USER",
  "LOG_DAEMON",
  ...[0, 1, 2, 3, 4, 5, 6, 7].map((index) => `LOG_LOCAL${index}`),
);
