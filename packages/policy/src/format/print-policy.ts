/** Line breaks within a promise are preserved, and a block that was written on one line stays on one line. */
import { bracketOf, type FormatToken } from "./format-tokens.ts";
import { joinLines, type PrintedLine } from "./printed-lines.ts";

const step = 2;

export function printTokens(tokens: readonly FormatToken[]): string {
  const printer = new Printer();
  for (let index = 0; index < tokens.length; ) {
    const length = oneLineBlock(tokens, index);
    if (length > 0) printer.addOneLineBlock(tokens.slice(index, index + length));
    else printer.add(tokens[index] as FormatToken);
    index += Math.max(1, length);
  }
  return joinLines(printer.finish());
}

function oneLineBlock(tokens: readonly FormatToken[], from: number): number {
  if (tokens[from]?.role !== "block") return 0;
  for (let index = from + 1; index < tokens.length; index += 1) {
    const { newlines, role, text } = tokens[index] as FormatToken;
    if (newlines > 0 || role === "comment" || text.includes("\n")) return 0;
    if (role === "close-block") return index - from + 1;
  }
  return 0;
}

class Printer {
  readonly #lines: PrintedLine[] = [];
  /** Pending comment lines, which take the indentation of the next token. */
  #pendingComments: { readonly text: string; readonly isApart: boolean }[] = [];
  #words: string[] = [];
  #indent = 0;
  #comment: string | undefined;
  #isGuarded = false;
  #statement = 0;
  #open: number[] = [];
  #previous: FormatToken | undefined;

  add(token: FormatToken): void {
    if (token.role === "comment") this.#addComment(token);
    else if (this.#breaksBefore(token)) this.#startLine(token);
    else this.#words.push(token.text);
    this.#follow(token);
  }

  addOneLineBlock(tokens: readonly FormatToken[]): void {
    const [first, ...rest] = tokens;
    if (first === undefined) return;
    this.add(first);
    for (const token of rest) this.#words.push(token.text);
    this.#previous = rest.at(-1);
    this.#isGuarded = false;
  }

  finish(): readonly PrintedLine[] {
    this.#endLine();
    this.#flushComments(0);
    return this.#lines;
  }

  #addComment({ text, newlines }: FormatToken): void {
    if (newlines === 0 && this.#words.length > 0 && this.#comment === undefined) {
      this.#comment = text;
      return;
    }
    this.#endLine();
    this.#pendingComments.push({ text, isApart: newlines > 1 });
  }

  #breaksBefore({ role, text, newlines }: FormatToken): boolean {
    if (role !== "rest" || this.#previous === undefined || this.#previous.role === "comment") return true;
    return this.#previous.role === "macro" || (newlines > 0 && text !== ";" && text !== ",");
  }

  #startLine(token: FormatToken): void {
    const indent = this.#indentOf(token);
    this.#endLine();
    this.#flushComments(token.role === "close-block" ? this.#inner() : indent, token);
    this.#indent = indent;
    this.#words = [token.text];
  }

  #indentOf({ role, text, isInBundle }: FormatToken): number {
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
        const isValue = this.#previous?.text === "=>" && isInBundle;
        return isValue ? Math.max(this.#indent, this.#statement) + step : this.#statement + step;
      }
      default:
        return 0;
    }
  }

  #inner(): number {
    return this.#isGuarded ? 2 * step : step;
  }

  #follow(token: FormatToken): void {
    const { role, text } = token;
    if (role === "block" || role === "close-block") this.#isGuarded = false;
    if (role === "start" || role === "rest") {
      if (bracketOf(text) > 0) this.#open.push(this.#indent);
      if (bracketOf(text) < 0) this.#open.pop();
    }
    this.#previous = token;
  }

  #endLine(): void {
    if (this.#words.length === 0) return;
    const text = joined(this.#words);
    const comment = this.#comment === undefined ? {} : { comment: this.#comment };
    this.#lines.push({ indent: this.#indent, text, columns: columnsOf(this.#words), ...comment });
    this.#words = [];
    this.#comment = undefined;
  }

  #flushComments(indent: number, next?: FormatToken): void {
    const isBlock = next?.role === "block" && this.#lines.length > 0;
    const [first] = this.#pendingComments;
    if (first === undefined) {
      if (next !== undefined && (isBlock || next.newlines > 1)) this.#addGap(next);
      return;
    }
    for (const { text, isApart } of this.#pendingComments) {
      if (isApart) this.#addGap();
      this.#lines.push({ indent, text, columns: [] });
    }
    this.#pendingComments = [];
    if (next !== undefined && next.newlines > 1) this.#addGap(next);
  }

  #addGap(next?: FormatToken): void {
    const last = this.#lines.at(-1);
    const isEdge = last === undefined || last.text === "" || (last.text === "{" && last.indent === 0);
    if (isEdge || next?.role === "close-block" || next?.role === "open-block") return;
    this.#lines.push({ indent: 0, text: "", columns: [] });
  }
}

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

function columnsOf(words: readonly string[]): readonly number[] {
  const arrow = words.indexOf("=>");
  const before = words.slice(0, arrow);
  if (arrow < 1 || arrow > 2 || before.some((word) => /[\n{}(),;]/.test(word) && !/^["'`]/.test(word))) return [];
  return before.some((word) => word.includes("\n")) ? [] : before.map(({ length }) => length);
}
