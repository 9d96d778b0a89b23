/**
 * The lexer. It allocates no tokens, and exposes only the kind and offsets of the current one. It skips whitespace,
 * comments and macros (see macro.ts).
 *
 * Lexing is context-sensitive: `linux.debian` is a class guard where a promise may start, but separate tokens in a
 * value. The parser therefore asks for a guard where one is allowed ({@link Lexer.guardEnd}). All other tokens are the
 * same everywhere.
 */
import { blankTable, isGuardCode, isWordCode, wordTable } from "./character-class.ts";
import type { DiagnosticSink } from "./diagnostic-sink.ts";
import { MacroState } from "./macro-state.ts";
import type { SourceText } from "./source-text.ts";

/**
 * - `word`: an identifier, optionally qualified (`ns:name`), or a bare number.
 * - `variable`: an unquoted reference such as `$(x)`.
 * - `unterminated`: a string without a closing quote.
 * - `unknown`: a character that starts no token.
 */
export type TokenKind =
  | "word"
  | "string"
  | "variable"
  | "unterminated"
  | "unknown"
  | "end"
  | "=>"
  | "->"
  | "{"
  | "}"
  | "("
  | ")"
  | ","
  | ";"
  | ":"
  | "::";

const code = {
  doubleQuote: 34,
  hash: 35,
  dollar: 36,
  singleQuote: 39,
  openParenthesis: 40,
  closeParenthesis: 41,
  dash: 45,
  dot: 46,
  colon: 58,
  equals: 61,
  greater: 62,
  at: 64,
  openBracket: 91,
  backslash: 92,
  closeBracket: 93,
  backtick: 96,
  openBrace: 123,
  closeBrace: 125,
} as const;

/**
 * A regular expression runs as native code at once, whereas most policies are parsed before the JIT compiles a loop.
 */
const word = /[\w\x80-\uffff]+(?::[\w\x80-\uffff]+)?/y;

const punctuation: Readonly<Record<number, TokenKind>> = { 40: "(", 41: ")", 44: ",", 59: ";", 123: "{", 125: "}" };

const tokensPerProgress = 4_096;

export class Lexer {
  readonly source: SourceText;
  readonly text: string;
  kind: TokenKind = "end";
  start = 0;
  end = 0;
  /** Offset just past the previous token. */
  previousEnd = 0;
  /** Called after every {@link tokensPerProgress} tokens. */
  onProgress: (() => void) | undefined;
  #tokens = 0;
  readonly #macros: MacroState;
  #backslash = -1;
  #backslashSearchedFrom = 0;
  /** Offset before which no guard can start, cached so that a run of guard characters is scanned only once. */
  #noGuardBefore = 0;

  constructor(source: SourceText, sink: DiagnosticSink) {
    this.source = source;
    this.text = source.text;
    this.#macros = new MacroState(source, sink);
    this.advance();
    this.previousEnd = 0;
  }

  advance(): void {
    if (++this.#tokens % tokensPerProgress === 0) this.onProgress?.();
    this.previousEnd = this.end;
    let at = this.end;
    let first = this.text.charCodeAt(at);
    while (blankTable[first] === 1) first = this.text.charCodeAt(++at);
    if (first === code.hash || first === code.at) {
      at = this.#skipComments(at);
      first = this.text.charCodeAt(at);
    }
    this.start = at;
    this.end = at + 1;
    const symbol = punctuation[first];
    if (symbol !== undefined) this.kind = symbol;
    else if (at >= this.text.length) this.#finish("end", at);
    else if (wordTable[first] === 1) this.#readWord();
    else if (first === code.doubleQuote || first === code.singleQuote) this.#readString(first);
    else if (first === code.backtick) this.#readBacktick();
    else this.#readPunctuation(first);
  }

  /** Error recovery may move backward, and must itself guarantee progress. */
  moveTo(offset: number): void {
    this.end = offset;
    this.advance();
  }

  /** Looks at two characters only. Returns `undefined` if that is not enough, as for a comment or macro. */
  peek(): TokenKind | undefined {
    const { text } = this;
    let at = this.end;
    let first = text.charCodeAt(at);
    while (blankTable[first] === 1) first = text.charCodeAt(++at);
    if (wordTable[first] === 1) return "word";
    const second = text.charCodeAt(at + 1);
    if (first === code.equals && second === code.greater) return "=>";
    if (first === code.dash && second === code.greater) return "->";
    if (first === code.colon) return second === code.colon ? "::" : ":";
    return punctuation[first];
  }

  /** The offset after the `::` of an unquoted guard at the current token, or -1. A guard cannot span lines. */
  guardEnd(): number {
    if (this.start < this.#noGuardBefore || !isGuardCode(this.text.charCodeAt(this.start))) return -1;
    for (let at = this.start; ; at++) {
      const current = this.text.charCodeAt(at);
      if (current === code.colon && this.text.charCodeAt(at + 1) === code.colon && at > this.start) return at + 2;
      if (!isGuardCode(current)) {
        this.#noGuardBefore = at;
        return -1;
      }
    }
  }

  atHeading(): boolean {
    if (this.kind !== "word" || this.text.charCodeAt(this.end) !== code.colon) return false;
    return this.text.charCodeAt(this.end + 1) !== code.colon;
  }

  atQuotedGuard(): boolean {
    return (
      this.kind === "string" &&
      this.text.charCodeAt(this.start) !== code.backtick &&
      this.text.charCodeAt(this.end) === code.colon &&
      this.text.charCodeAt(this.end + 1) === code.colon
    );
  }

  /** Whether an offset that was already lexed is between an `@if` and its `@endif`. */
  isInBranch(offset: number): boolean {
    return this.#macros.isInBranch(offset);
  }

  tokenText(): string {
    return this.text.slice(this.start, this.end);
  }

  #finish(kind: TokenKind, end: number): void {
    this.kind = kind;
    this.end = end;
    if (kind === "end") this.#macros.finish();
  }

  #readWord(): void {
    word.lastIndex = this.start;
    word.test(this.text);
    this.kind = "word";
    this.end = word.lastIndex;
  }

  #readString(quote: number): void {
    const { text } = this;
    const symbol = quote === code.doubleQuote ? '"' : "'";
    let from = this.start + 1;
    let close = text.indexOf(symbol, from);
    while (close !== -1) {
      const backslash = this.#backslashFrom(from);
      if (backslash > close) {
        this.#finish("string", close + 1);
        return;
      }
      from = backslash + 2;
      if (close < from) close = text.indexOf(symbol, from);
    }
    this.#finish("unterminated", text.length);
  }

  /** The result is cached, because most policies have no backslash. */
  #backslashFrom(from: number): number {
    if (this.#backslash < from || from < this.#backslashSearchedFrom) {
      const found = this.text.indexOf("\\", from);
      this.#backslash = found === -1 ? Number.POSITIVE_INFINITY : found;
      this.#backslashSearchedFrom = from;
    }
    return this.#backslash;
  }

  /** A backslash does not escape the closing backtick. */
  #readBacktick(): void {
    const close = this.text.indexOf("`", this.start + 1);
    if (close === -1) this.#finish("unterminated", this.text.length);
    else this.#finish("string", close + 1);
  }

  #readPunctuation(first: number): void {
    const second = this.text.charCodeAt(this.start + 1);
    if (first === code.equals && second === code.greater) this.#finish("=>", this.start + 2);
    else if (first === code.dash && second === code.greater) this.#finish("->", this.start + 2);
    else if (first === code.colon && second === code.colon) this.#finish("::", this.start + 2);
    else if (first === code.colon) this.#finish(":", this.start + 1);
    else if (first === code.dollar || first === code.at) this.#readVariable(second);
    else this.#finish("unknown", this.start + 1);
  }

  #readVariable(bracket: number): void {
    const close = closerOf(bracket);
    if (close === 0) {
      this.#finish("unknown", this.start + 1);
      return;
    }
    const open = [close];
    for (let at = this.start + 2; ; at++) {
      const current = this.text.charCodeAt(at);
      if (current === open.at(-1)) {
        open.pop();
        if (open.length === 0) {
          this.#finish(at > this.start + 2 ? "variable" : "unknown", at + 1);
          return;
        }
        continue;
      }
      if (isVariableNameCode(current)) continue;
      const nested = current === code.dollar ? closerOf(this.text.charCodeAt(at + 1)) : 0;
      if (nested === 0 || open.length >= nestedVariablesMax) {
        this.#finish("unknown", this.start + 1);
        return;
      }
      open.push(nested);
      at++;
    }
  }

  /** Also skips macros, and the blanks between all of these. */
  #skipComments(from: number): number {
    const text = this.text;
    let at = from;
    for (;;) {
      let current = text.charCodeAt(at);
      while (blankTable[current] === 1) current = text.charCodeAt(++at);
      if (current === code.hash) at = this.source.lineEnd(at);
      else if (current === code.at) {
        const after = this.#macros.skip(at);
        if (after === at) return at;
        at = after;
      } else return at;
    }
  }
}

/** Maximum nesting of variable references. Real policies nest two or three deep. */
const nestedVariablesMax = 16;

function closerOf(bracket: number): number {
  if (bracket === code.openParenthesis) return code.closeParenthesis;
  return bracket === code.openBrace ? code.closeBrace : 0;
}

function isVariableNameCode(current: number): boolean {
  return (
    isWordCode(current) ||
    current === code.dot ||
    current === code.colon ||
    current === code.openBracket ||
    current === code.closeBracket
  );
}
