/**
 * Lays out the tokens of a policy. Blocks, promise types, guards and promises each start a line, indented by two spaces
 * per level. Line breaks within a promise are preserved, and a block that was written on one line stays on one line.
 */
import { bracketOf, type Piece } from "./policy-pieces.ts";
import { joinLines, type PrintedLine } from "./printed-lines.ts";

const step = 2;

export function printPieces(pieces: readonly Piece[]): string {
  const printer = new Printer();
  for (let index = 0; index < pieces.length; ) {
    const length = oneLineBlock(pieces, index);
    if (length > 0) printer.addWhole(pieces.slice(index, index + length));
    else printer.add(pieces[index] as Piece);
    index += Math.max(1, length);
  }
  return joinLines(printer.finish());
}

/** Returns the number of tokens in the block at `from` if it is on a single line, and otherwise 0. */
function oneLineBlock(pieces: readonly Piece[], from: number): number {
  if (pieces[from]?.role !== "block") return 0;
  for (let index = from + 1; index < pieces.length; index += 1) {
    const { newlines, role, text } = pieces[index] as Piece;
    if (newlines > 0 || role === "comment" || text.includes("\n")) return 0;
    if (role === "close-block") return index - from + 1;
  }
  return 0;
}

class Printer {
  readonly #lines: PrintedLine[] = [];
  /** Pending comment lines, which take the indentation of the next token. */
  #waiting: { readonly text: string; readonly isApart: boolean }[] = [];
  #words: string[] = [];
  #indent = 0;
  #comment: string | undefined;
  #isGuarded = false;
  /** Indentation of the promise or attribute that is being printed. */
  #statement = 0;
  #open: number[] = [];
  #before: Piece | undefined;

  add(piece: Piece): void {
    if (piece.role === "comment") this.#addComment(piece);
    else if (this.#breaksBefore(piece)) this.#startLine(piece);
    else this.#words.push(piece.text);
    this.#follow(piece);
  }

  addWhole(pieces: readonly Piece[]): void {
    const [first, ...rest] = pieces;
    if (first === undefined) return;
    this.add(first);
    for (const piece of rest) this.#words.push(piece.text);
    this.#before = rest.at(-1);
    this.#isGuarded = false;
  }

  finish(): readonly PrintedLine[] {
    this.#endLine();
    this.#flushComments(0);
    return this.#lines;
  }

  #addComment({ text, newlines }: Piece): void {
    if (newlines === 0 && this.#words.length > 0 && this.#comment === undefined) {
      this.#comment = text;
      return;
    }
    this.#endLine();
    this.#waiting.push({ text, isApart: newlines > 1 });
  }

  #breaksBefore({ role, text, newlines }: Piece): boolean {
    if (role !== "rest" || this.#before === undefined || this.#before.role === "comment") return true;
    return this.#before.role === "macro" || (newlines > 0 && text !== ";" && text !== ",");
  }

  #startLine(piece: Piece): void {
    const indent = this.#indentOf(piece);
    this.#endLine();
    this.#flushComments(piece.role === "close-block" ? this.#inner() : indent, piece);
    this.#indent = indent;
    this.#words = [piece.text];
  }

  #indentOf({ role, text, isInBundle }: Piece): number {
    switch (role) {
      case "heading":
        this.#isGuarded = false;
        return 0;
      case "guard":
        this.#isGuarded = true;
        return step;
      case "start":
        this.#statement = this.#inner();
        return this.#statement;
      case "rest": {
        const line = this.#open.at(-1);
        if (line !== undefined) return bracketOf(text) < 0 ? line : line + step;
        const isValue = this.#before?.text === "=>" && isInBundle;
        return isValue ? Math.max(this.#indent, this.#statement) + step : this.#statement + step;
      }
      default:
        return 0;
    }
  }

  #inner(): number {
    return this.#isGuarded ? 2 * step : step;
  }

  #follow(piece: Piece): void {
    const { role, text } = piece;
    if (role === "block" || role === "close-block") this.#isGuarded = false;
    if (role === "start" || role === "rest") {
      if (bracketOf(text) > 0) this.#open.push(this.#indent);
      if (bracketOf(text) < 0) this.#open.pop();
    }
    this.#before = piece;
  }

  #endLine(): void {
    if (this.#words.length === 0) return;
    const text = joined(this.#words);
    const comment = this.#comment === undefined ? {} : { comment: this.#comment };
    this.#lines.push({ indent: this.#indent, text, columns: columnsOf(this.#words), ...comment });
    this.#words = [];
    this.#comment = undefined;
  }

  /** Writes the pending comments, and a blank line where the source had one or a block begins. */
  #flushComments(indent: number, next?: Piece): void {
    const isBlock = next?.role === "block" && this.#lines.length > 0;
    const [first] = this.#waiting;
    if (first === undefined) {
      if (next !== undefined && (isBlock || next.newlines > 1)) this.#addGap(next);
      return;
    }
    for (const { text, isApart } of this.#waiting) {
      if (isApart) this.#addGap();
      this.#lines.push({ indent, text, columns: [] });
    }
    this.#waiting = [];
    if (next !== undefined && next.newlines > 1) this.#addGap(next);
  }

  #addGap(next?: Piece): void {
    const last = this.#lines.at(-1);
    const isEdge = last === undefined || last.text === "" || (last.text === "{" && last.indent === 0);
    if (isEdge || next?.role === "close-block" || next?.role === "open-block") return;
    this.#lines.push({ indent: 0, text: "", columns: [] });
  }
}

/** Joins tokens, with spaces where the style requires them. */
function joined(words: readonly string[]): string {
  let text = "";
  let before = "";
  for (const word of words) {
    text += before === "" || isTight(before, word) ? word : ` ${word}`;
    before = word;
  }
  return text;
}

function isTight(before: string, word: string): boolean {
  if (word === "," || word === ";" || word === ")" || before === "(") return true;
  if (word === "(") return /[\p{L}\p{N}_]$/u.test(before);
  return before === "{" && word === "}";
}

/** Returns the widths of the columns to align: one for `name => ...`, and two for `"promiser" name => ...`. */
function columnsOf(words: readonly string[]): readonly number[] {
  const arrow = words.indexOf("=>");
  const before = words.slice(0, arrow);
  if (arrow < 1 || arrow > 2 || before.some((word) => /[\n{}(),;]/.test(word) && !/^["'`]/.test(word))) return [];
  return before.some((word) => word.includes("\n")) ? [] : before.map(({ length }) => length);
}
