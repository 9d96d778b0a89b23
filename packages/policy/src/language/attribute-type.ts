/**
 * What may stand on the right side of an attribute. The tables of this folder give each attribute one of these and a
 * sentence; the parser's checks, completion, hover and "did you mean" are all read from there.
 */

/** What may stand on an attribute's right side. */
export type AttributeShape = "scalar" | "list" | "container" | "body" | "bundle" | "any";

/** What one text on a right side, or each element of a list, must be like. */
export type TextRule =
  /** One word of a few. */
  | { readonly kind: "words"; readonly words: readonly string[] }
  | { readonly kind: "int" | "real" | "range"; readonly min: number; readonly max: number }
  | { readonly kind: "pattern"; readonly pattern: RegExp; readonly wanted: string }
  /** Names of classes with operators between them, or functions that answer a question. */
  | { readonly kind: "class" };

/** Shape and rule; no rule where every text will do. */
export interface AttributeType {
  readonly shape: AttributeShape;
  readonly rule?: TextRule;
}

/** An attribute as the tables have it: a row without a sentence does not compile. */
export type AttributeRow = readonly [type: AttributeType, doc: string];

/** Attributes by name. */
export type AttributeRows = Readonly<Record<string, AttributeRow>>;

/** A promise type or a body type with its own attributes. */
export interface TypeRow {
  readonly doc: string;
  readonly attributes: AttributeRows;
}

/** Any text. */
export const text: AttributeType = { shape: "scalar" };
/** Any list of texts. */
export const texts: AttributeType = { shape: "list" };
/** The name of a body of the attribute's own name. */
export const body: AttributeType = { shape: "body" };
/** The name of a bundle. */
export const bundle: AttributeType = { shape: "bundle" };
/** A container: what a function gives, or JSON or YAML as text. */
export const container: AttributeType = { shape: "container" };
/** A text or a list. */
export const anything: AttributeType = { shape: "any" };

/** One word of a few. */
export function oneOf(...words: readonly string[]): AttributeType {
  return { shape: "scalar", rule: { kind: "words", words } };
}

/** A list of such words. */
export function someOf(...words: readonly string[]): AttributeType {
  return { shape: "list", rule: { kind: "words", words } };
}

/** Yes or no, in the words that CFEngine takes for them. */
export const yesNo = oneOf("true", "false", "yes", "no", "on", "off");

/** CFEngine's own bound for numbers. */
const numberMax = 99_999_999_999;

/** A whole number between two, inclusive. */
export function int(min = 0, max = numberMax): AttributeType {
  return { shape: "scalar", rule: { kind: "int", min, max } };
}

/** Any whole number. */
export const integer = int(-numberMax, numberMax);

/** A number between two, inclusive. */
export function real(min: number, max: number): AttributeType {
  return { shape: "scalar", rule: { kind: "real", min, max } };
}

/** Two whole numbers, as `"1,5"` or by `irange`. */
export function between(min = 0, max = numberMax): AttributeType {
  return { shape: "scalar", rule: { kind: "range", min, max } };
}

/** A text that fits a pattern from its first character to its last. */
export function like(pattern: RegExp, wanted: string): AttributeType {
  return { shape: "scalar", rule: { kind: "pattern", pattern, wanted } };
}

/** A list of what one attribute takes alone. */
export function listOf({ rule }: AttributeType): AttributeType {
  return rule === undefined ? texts : { shape: "list", rule };
}

/** An absolute path; CFEngine takes a quote before it, for programs with blanks in their names. */
export const path = like(/^"?\/.*$/, "an absolute path");
/** Text that is there. */
export const filled = like(/^.+$/, "a non-empty string");
/** What may name a class or a variable, with variables in it. */
export const name = like(/^[\w$(){}[\].:]+$/, "a name of letters, digits and _");
/** Exit codes of commands. */
export const codes = listOf(like(/^[-\d_$(){}[\].]+$/, "an exit code"));
/** A class expression. */
export const condition: AttributeType = { shape: "scalar", rule: { kind: "class" } };
/** Permissions as chmod takes them. */
export const mode = like(
  /^(?:[0-7]{1,5}|[augo]*[-+=][rwxst]*(?:,[augo]*[-+=][rwxst]*)*)$/,
  'a mode such as "640" or "u=rw,g=r"',
);
/** An address of mail. */
export const mail = like(/^.*@.*$/, "an email address");
/** One of syslog's facilities. */
export const facility = oneOf(
  "LOG_USER",
  "LOG_DAEMON",
  ...[0, 1, 2, 3, 4, 5, 6, 7].map((index) => `LOG_LOCAL${index}`),
);
