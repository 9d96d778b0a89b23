import { guestAttributes, type SourcePosition } from "@berth/model";
import type { Identifier } from "./ast.ts";
import { DiagnosticSink, type FindingDetails } from "./diagnostic-sink.ts";
import { Lexer, type TokenKind } from "./lexer.ts";
import { SourceText } from "./source-text.ts";

export const blockWords: ReadonlySet<string> = new Set(["bundle", "body", "promise"]);

/** Character codes of the initials of {@link blockWords}, which rule out most words cheaply. */
const blockFirst = { b: 98, p: 112 } as const;

/** Maximum number of recoveries from unterminated strings in one file. Each costs a scan to the end of the file. */
const unterminatedMax = 8;

/** Maximum number of forward searches for a missing quote in one file. Each may scan to the end of the file. */
const searchesMax = 32;

/** Interned attribute names, which occur thousands of times in a large policy. */
const languageWords = new Map(guestAttributes.map(({ name }) => [name, name]));

/** CFEngine's limit on the length of a name. */
const nameLengthMax = 1023;

export class ParseContext {
  readonly source: SourceText;
  readonly sink: DiagnosticSink;
  readonly lexer: Lexer;
  /** Set by `body file control { namespace => "..."; }` for the following blocks. */
  namespace = "default";
  #unterminatedLeft = unterminatedMax;
  #searchesLeft = searchesMax;

  constructor(text: string, file: string) {
    this.source = new SourceText(text, file);
    this.sink = new DiagnosticSink(this.source);
    this.lexer = new Lexer(this.source, this.sink);
  }

  here(): SourcePosition {
    return this.source.positionAt(this.lexer.start);
  }

  reportHere(code: string, message: string, details?: FindingDetails): void {
    this.sink.report(code, this.lexer.start, this.lexer.end, message, details);
  }

  /** Reports something missing directly after the previous token. */
  reportMissing(code: string, message: string, details?: FindingDetails): void {
    const at = this.lexer.previousEnd;
    this.sink.report(code, at, at + 1, message, details);
  }

  take(kind: TokenKind): boolean {
    if (this.lexer.kind !== kind) return false;
    this.lexer.advance();
    return true;
  }

  takeIdentifier(): Identifier {
    const word = this.lexer.tokenText();
    // V8 compares interned strings by address, but slices character by character.
    const node: Identifier = { kind: "identifier", position: this.here(), text: languageWords.get(word) ?? word };
    if (node.text.length > nameLengthMax)
      this.reportHere(
        "POLICY_NAME_TOO_LONG",
        `a name has at most ${nameLengthMax} characters, not ${node.text.length}`,
      );
    this.lexer.advance();
    return node;
  }

  nextIs(kind: "word" | "=>" | "->" | "::" | ";" | ","): boolean {
    const { lexer } = this;
    const next = lexer.peek();
    if (next !== undefined) return next === kind;
    const from = lexer.start;
    const before = lexer.previousEnd;
    lexer.advance();
    const found = lexer.kind === kind;
    lexer.moveTo(from);
    lexer.previousEnd = before;
    return found;
  }

  /** Whether a block starts here: `bundle`, `body` or `promise`, followed by two words. */
  atBlock(): boolean {
    const { lexer } = this;
    if (lexer.kind !== "word") return false;
    const first = lexer.text.charCodeAt(lexer.start);
    if (first !== blockFirst.b && first !== blockFirst.p) return false;
    return blockWords.has(lexer.tokenText()) && this.source.twoWordsFollow(lexer.end);
  }

  found(): string {
    const { lexer } = this;
    if (lexer.kind === "end") return "the end of the file";
    const text = lexer.text.slice(lexer.start, Math.min(lexer.end, this.source.lineEnd(lexer.start), lexer.start + 40));
    return `\`${text}${lexer.end > lexer.start + text.length ? "..." : ""}\``;
  }

  /** After {@link unterminatedMax} recoveries, skips to the end of the file instead of resuming at `offset`. */
  leaveUnterminated(offset = this.source.lineEnd(this.lexer.start)): void {
    this.#unterminatedLeft--;
    this.lexer.moveTo(this.#unterminatedLeft < 0 ? this.lexer.text.length : offset);
  }

  maySearch(): boolean {
    return this.#searchesLeft-- > 0;
  }
}
