import type { DiagnosticSink } from "./diagnostic-sink.ts";
import { type Macro, macroConditions, readMacro } from "./macro.ts";
import type { SourceText } from "./source-text.ts";

/** Tracks the open `@if` during lexing and skips inactive branches. As in CFEngine, `@if` cannot be nested. */
export class MacroState {
  readonly #source: SourceText;
  readonly #sink: DiagnosticSink;
  #open: { readonly start: number; readonly length: number; elseSeen: boolean } | undefined;
  /** Resume offset of each macro. The lexer backtracks, but a macro must take effect and be reported only once. */
  readonly #ends = new Map<number, number>();

  /** Offset range of each `@if` up to its `@endif`. */
  readonly #branches: { readonly start: number; end: number }[] = [];

  constructor(source: SourceText, sink: DiagnosticSink) {
    this.#source = source;
    this.#sink = sink;
  }

  /** Returns the offset after the macro at `at` and any lines that it excludes, or `at` if that `@` starts no macro. */
  skip(at: number): number {
    const macro = readMacro(this.#source.text.slice(at, Math.min(this.#source.lineEnd(at), at + lineLengthMax)));
    if (macro === undefined) return at;
    const known = this.#ends.get(at);
    if (known !== undefined) return known;
    if (at !== this.#source.lineStart(at)) {
      this.#report(
        "POLICY_MACRO_COLUMN",
        at,
        macro,
        `${macroName(macro)} must start at column 1: remove what precedes it on the line`,
      );
    }
    const end = this.#apply(macro, at);
    this.#ends.set(at, end);
    return end;
  }

  isInBranch(offset: number): boolean {
    return this.#branches.some(({ start, end }) => start < offset && offset < end);
  }

  #close(at: number): void {
    const last = this.#branches.at(-1);
    if (this.#open !== undefined && last !== undefined) last.end = at;
    this.#open = undefined;
  }

  finish(): void {
    if (this.#open === undefined) return;
    const { start, length } = this.#open;
    this.#open = undefined;
    this.#sink.report(
      "POLICY_MACRO_UNCLOSED",
      start,
      start + length,
      "this @if has no @endif; write @endif at column 1 where its lines end",
    );
  }

  #apply(macro: Macro, at: number): number {
    const end = at + macro.length;
    switch (macro.kind) {
      case "malformed":
        return this.#malformed(macro, at);
      case "if":
        return this.#enter(macro, at);
      case "else":
        if (!this.#expectOpen(macro, at)) return end;
        if (this.#open?.elseSeen === true) this.#reportSecondElse(at);
        if (this.#open !== undefined) this.#open.elseSeen = true;
        return this.#skipDropped(end);
      case "endif":
        this.#expectOpen(macro, at);
        this.#close(at);
        return end;
    }
  }

  #enter(macro: Macro & { kind: "if" }, at: number): number {
    const end = at + macro.length;
    if (this.#open !== undefined) {
      const position = this.#source.positionAt(this.#open.start);
      this.#sink.report(
        "POLICY_MACRO_NESTED",
        at,
        end,
        "@if cannot be nested; close the first one with @endif before this line",
        {
          related: [{ position, message: "the @if that is still open" }],
        },
      );
      return end;
    }
    this.#open = { start: at, length: macro.length, elseSeen: false };
    this.#branches.push({ start: at, end: Number.POSITIVE_INFINITY });
    return macro.holds ? end : this.#skipDropped(end);
  }

  #malformed(macro: Macro, at: number): number {
    const message = `this @if has no known condition; write @if NAME(...) with one space after @if and none inside, NAME one of ${macroConditions.join(", ")}`;
    this.#report("POLICY_MACRO_CONDITION", at, macro, message, "@if minimum_version(3.18)");
    this.#open ??= { start: at, length: macro.length, elseSeen: false };
    return this.#source.lineEnd(at);
  }

  /** Skips an inactive branch up to its `@else` or `@endif`. Quotes and comments are not interpreted within it. */
  #skipDropped(from: number): number {
    const { text } = this.#source;
    for (let at = text.indexOf("\n@", from); at !== -1; at = text.indexOf("\n@", at + 1)) {
      const macro = readMacro(text.slice(at + 1, Math.min(this.#source.lineEnd(at + 1), at + lineLengthMax)));
      if (macro === undefined) continue;
      if (macro.kind === "endif") {
        this.#close(at);
        return at + 1 + macro.length;
      }
      if (macro.kind === "else") {
        if (this.#open?.elseSeen === true) {
          this.#reportSecondElse(at + 1);
          continue;
        }
        if (this.#open !== undefined) this.#open.elseSeen = true;
        return at + 1 + macro.length;
      }
      this.#enter({ kind: "if", holds: true, length: macro.length }, at + 1);
    }
    return text.length;
  }

  #reportSecondElse(at: number): void {
    this.#sink.report(
      "POLICY_MACRO_SECOND_ELSE",
      at,
      at + "@else".length,
      "this @if already has an @else; remove one of them",
    );
  }

  #expectOpen(macro: Macro, at: number): boolean {
    if (this.#open !== undefined) return true;
    this.#report(
      "POLICY_MACRO_WITHOUT_IF",
      at,
      macro,
      `${macroName(macro)} has no @if before it; remove it, or add the @if`,
    );
    return false;
  }

  #report(code: string, at: number, macro: Macro, message: string, hint?: string): void {
    this.#sink.report(code, at, at + macro.length, message, hint === undefined ? {} : { hint });
  }
}

/** Maximum number of characters to read of a macro line, which is enough for any condition. */
const lineLengthMax = 512;

function macroName(macro: Macro): string {
  return macro.kind === "malformed" ? "@if" : `@${macro.kind}`;
}
