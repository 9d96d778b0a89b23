/** Parsing stops at the first error. Spaces and tabs are allowed around every operator and parenthesis. */
import type { Diagnostic, SourcePosition } from "@berth/model";
import type { ClassExpression } from "./class-expression.ts";

export interface ClassExpressionError {
  /** Starts with `CLASS_EXPRESSION_`. */
  readonly code: string;
  readonly message: string;
  /** Zero-based offset of the error in UTF-16 code units, at most the length of the input. */
  readonly index: number;
  /** Length of the invalid text in code units, at least 1. */
  readonly length: number;
  readonly hint?: string;
}

export type ClassExpressionResult =
  | { readonly ok: true; readonly expression: ClassExpression }
  | { readonly ok: false; readonly error: ClassExpressionError };

/** Real policy nests about three parentheses deep. The limit prevents a stack overflow on hostile input. */
const depthMax = 100;

/** Maximum length of an expression, in UTF-16 code units. */
const lengthMax = 65_536;

/** Parses an expression such as `linux.!(debian|ubuntu)` in linear time. Never throws. Expand variables first. */
export function parseClassExpression(text: string): ClassExpressionResult {
  if (text.length > lengthMax) {
    const message = `this class expression is longer than ${lengthMax} characters; define classes for its parts`;
    return { ok: false, error: { code: "CLASS_EXPRESSION_TOO_LONG", message, index: 0, length: 1 } };
  }
  const parser = new ClassExpressionParser(text);
  const expression = parser.parse();
  return expression === undefined ? { ok: false, error: parser.error } : { ok: true, expression };
}

/** Converts a parse error to a diagnostic. The expression must be on one line that starts at `position`. */
export function classExpressionDiagnostic(error: ClassExpressionError, position: SourcePosition): Diagnostic {
  return {
    severity: "error",
    code: error.code,
    message: error.message,
    position: { ...position, column: position.column + error.index },
    length: error.length,
    ...(error.hint === undefined ? {} : { hint: error.hint }),
  };
}

class ClassExpressionParser {
  readonly #text: string;
  #at = 0;
  #error: ClassExpressionError | undefined;

  constructor(text: string) {
    this.#text = text;
  }

  /** The first error. Only meaningful after {@link parse} has returned undefined. */
  get error(): ClassExpressionError {
    return this.#error ?? { code: "CLASS_EXPRESSION_EMPTY", message: "a class name is missing", index: 0, length: 1 };
  }

  parse(): ClassExpression | undefined {
    this.#skipBlanks();
    if (this.#at === this.#text.length)
      return this.#fail("EMPTY", "a class expression is missing here; use any to match every host", 0, 1, "any");
    const expression = this.#parseOr(0);
    if (expression === undefined) return undefined;
    if (this.#at < this.#text.length) return this.#failAfterOperand();
    return expression;
  }

  #parseOr(depth: number): ClassExpression | undefined {
    const operands: ClassExpression[] = [];
    for (;;) {
      const operand = this.#parseAnd(depth);
      if (operand === undefined) return undefined;
      operands.push(operand);
      if (this.#peek() !== "|") return operands.length === 1 ? operand : { kind: "or", operands };
      this.#at += this.#text[this.#at + 1] === "|" ? 2 : 1;
      this.#skipBlanks();
    }
  }

  #parseAnd(depth: number): ClassExpression | undefined {
    const operands: ClassExpression[] = [];
    for (;;) {
      const operand = this.#parseNot(depth);
      if (operand === undefined) return undefined;
      operands.push(operand);
      const operator = this.#peek();
      if (operator !== "." && operator !== "&") return operands.length === 1 ? operand : { kind: "and", operands };
      if (operator === "&" && this.#text[this.#at + 1] === "&") {
        return this.#fail("DOUBLE_AND", "&& is not an operator; write `&` or `.` for and", this.#at, 2, "&");
      }
      this.#at++;
      this.#skipBlanks();
    }
  }

  #parseNot(depth: number): ClassExpression | undefined {
    if (this.#peek() !== "!") return this.#parsePrimary(depth);
    const start = this.#at++;
    this.#skipBlanks();
    if (this.#peek() === "!")
      return this.#fail("DOUBLE_NOT", "!! is not allowed; write no ! for `is set`, one ! for `is not set`", start, 2);
    const operand = this.#parsePrimary(depth);
    return operand === undefined ? undefined : { kind: "not", operand };
  }

  #parsePrimary(depth: number): ClassExpression | undefined {
    if (this.#peek() === "(") return this.#parseParentheses(depth);
    const start = this.#at;
    while (isNameCode(this.#text.charCodeAt(this.#at))) this.#at++;
    if (this.#at === start) return this.#failWithoutName();
    this.#takeQualifiedName();
    const name = this.#text.slice(start, this.#at);
    this.#skipBlanks();
    return { kind: "class", name };
  }

  #takeQualifiedName(): void {
    if (this.#peek() !== ":" || !isNameCode(this.#text.charCodeAt(this.#at + 1))) return;
    this.#at++;
    while (isNameCode(this.#text.charCodeAt(this.#at))) this.#at++;
  }

  #parseParentheses(depth: number): ClassExpression | undefined {
    const start = this.#at++;
    if (depth >= depthMax)
      return this.#fail(
        "TOO_DEEP",
        `parentheses nest deeper than ${depthMax}; define classes for the inner parts`,
        start,
        1,
      );
    this.#skipBlanks();
    const inner = this.#parseOr(depth + 1);
    if (inner === undefined) return undefined;
    if (this.#at === this.#text.length)
      return this.#fail("UNCLOSED_PARENTHESIS", "this parenthesis is not closed; add `)`", start, 1);
    if (this.#peek() !== ")") return this.#failAfterOperand();
    this.#at++;
    this.#skipBlanks();
    return inner;
  }

  #failWithoutName(): undefined {
    const found = this.#peek();
    const at = this.#at;
    if (found === "") {
      const message = `a class name is missing at the end, after \`${lastCharacter(this.#text)}\``;
      return this.#fail("MISSING_NAME", message, Math.max(0, this.#text.trimEnd().length - 1), 1);
    }
    if (".&|)".includes(found))
      return this.#fail("MISSING_NAME", `a class name is missing before this \`${found}\``, at, 1);
    return this.#failOnCharacter();
  }

  #failAfterOperand(): undefined {
    const found = this.#peek();
    const at = this.#at;
    if (found === ")") return this.#fail("EXTRA_PARENTHESIS", "this `)` closes nothing; remove it", at, 1);
    if (found === "!" || found === "(" || isNameCode(this.#text.charCodeAt(at))) return this.#failWithoutOperator();
    return this.#failOnCharacter();
  }

  #failWithoutOperator(): undefined {
    const at = this.#at;
    const word = /^[a-zA-Z]{2,3}(?![a-zA-Z0-9_])/.exec(this.#text.slice(at, at + 4))?.[0] ?? "";
    const operator = { and: ".", or: "|", not: ".!" }[word];
    const message = "two classes need an operator between them: `.` for and, `|` for or";
    const hint = operator === undefined ? "." : operator;
    return this.#fail("MISSING_OPERATOR", message, at, Math.max(1, operator === undefined ? 1 : word.length), hint);
  }

  #failOnCharacter(): undefined {
    const at = this.#at;
    const found = this.#text[at] ?? "";
    const before = /[a-zA-Z0-9_]*$/.exec(this.#text.slice(Math.max(0, at - 64), at))?.[0] ?? "";
    const after = /^[^\s.|&!()]*/.exec(this.#text.slice(at, at + 64))?.[0] ?? "";
    if (found === ",")
      return this.#fail("BAD_CHARACTER", "a comma is not an operator; write `|` for or, `.` for and", at, 1, "|");
    const message = `\`${found}\` is not allowed in a class name; names are letters, digits and _`;
    const canonified = (before + after).replaceAll(/[^a-zA-Z0-9_]/g, "_");
    return this.#fail("BAD_CHARACTER", message, at, 1, canonified);
  }

  #fail(suffix: string, message: string, index: number, length: number, hint?: string): undefined {
    const error = { code: `CLASS_EXPRESSION_${suffix}`, message, index, length };
    this.#error = hint === undefined ? error : { ...error, hint };
    return undefined;
  }

  #peek(): string {
    return this.#text[this.#at] ?? "";
  }

  #skipBlanks(): void {
    while (this.#text[this.#at] === " " || this.#text[this.#at] === "\t") this.#at++;
  }
}

function isNameCode(code: number): boolean {
  return (code >= 48 && code <= 57) || (code >= 65 && code <= 90) || code === 95 || (code >= 97 && code <= 122);
}

function lastCharacter(text: string): string {
  return text.trimEnd().at(-1) ?? "";
}
