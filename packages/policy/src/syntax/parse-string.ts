/**
 * Parses strings and recovers from unbalanced quotes. One missing quote swaps strings and code in the rest of the file.
 * If text directly follows a closing quote, and the string ends where a value would start (`=>`, `,`, `{`), the parser
 * therefore assumes that a quote is missing on the string's first line.
 */
import type { SourcePosition } from "@berth/model";
import type { StringLiteral } from "./ast.ts";
import { isBlankCode } from "./character-class.ts";
import type { ParseContext } from "./parse-context.ts";
import { closingAngle } from "./text-search.ts";

export function takeString(context: ParseContext): StringLiteral {
  const { lexer } = context;
  const { start, end } = lexer;
  if (lexer.kind === "unterminated" || looksRunaway(context, start, end)) return cutString(context, start);
  const node = stringNode(context, start, end, lexer.text.slice(start + 1, end - 1));
  lexer.advance();
  return node;
}

/** Whether the string's closing quote was probably meant to open the next string. */
function looksRunaway(context: ParseContext, start: number, end: number): boolean {
  const { text } = context.lexer;
  const following = text[end] ?? "\n";
  if (" \t\r\n,;)}=-:#".includes(following)) return false;
  let last = end - 2;
  while (last > start && " \t\r\n".includes(text[last] ?? "")) last--;
  const before = text.slice(last - 1, last + 1);
  if (before === "=>") return true;
  return context.source.lineEnd(start) < end && (before === "->" || "{,(;:".includes(text[last] ?? '"'));
}

/** Truncates an unterminated string on its first line: before a following attribute, or before a final `,` or `;`. */
function cutString(context: ParseContext, start: number): StringLiteral {
  const { lexer, source } = context;
  const { text } = lexer;
  const lineEnd = source.lineEnd(start);
  const xmlEnd = endOfXml(context, start);
  if (xmlEnd !== -1) return cutXml(context, start, xmlEnd);
  const wasUnterminated = lexer.kind === "unterminated";
  const line = text.slice(start, wasUnterminated ? lineEnd : Math.min(lineEnd, lexer.end - 1)).trimEnd();
  const length = cutLength(line.slice(0, lineLengthMax), line.length);
  const quote = text[start] ?? "";
  const message = `this string has no closing quote; add ${quote} where it ends`;
  context.sink.report("POLICY_UNTERMINATED_STRING", start, start + length, message);
  const node = stringNode(context, start, start + length, text.slice(start + 1, start + length));
  if (wasUnterminated) context.leaveUnterminated(start + length);
  else lexer.moveTo(start + length);
  return node;
}

/** Returns the offset after the last `>` of the XML in an unterminated string, or -1 if it is not XML. */
function endOfXml(context: ParseContext, start: number): number {
  const { text } = context.lexer;
  let first = start + 1;
  while (isBlankCode(text.charCodeAt(first))) first++;
  if (text[first] !== "<" || !context.maySearch()) return -1;
  const close = closingAngle(text, first);
  return close === -1 ? -1 : close + 1;
}

function cutXml(context: ParseContext, start: number, end: number): StringLiteral {
  const { lexer, source, sink } = context;
  const quote = lexer.text[start] ?? "";
  const related = [{ position: source.positionAt(end), message: `${quote} is probably missing here` }];
  const message = `this string has no closing quote; add ${quote} where it ends`;
  sink.report("POLICY_UNTERMINATED_STRING", start, source.lineEnd(start), message, { related });
  lexer.moveTo(end);
  return stringNode(context, start, end, lexer.text.slice(start + 1, end));
}

const lineLengthMax = 1024;

/** Returns how many characters of the line belong to the string, including its opening quote. */
function cutLength(line: string, lineLength: number): number {
  const attribute = /[ \t]+[a-z_]+[ \t]*=>/.exec(line);
  if (attribute !== null) return Math.max(1, attribute.index);
  const last = line.at(-1);
  return lineLength > 1 && line.length === lineLength && (last === "," || last === ";") ? lineLength - 1 : lineLength;
}

export function stringNode(context: ParseContext, start: number, end: number, inner: string): StringLiteral {
  return {
    kind: "string",
    position: context.source.positionAt(start),
    text: removeEscapes(inner),
    raw: context.lexer.text.slice(start, end),
  };
}

/** Other sequences are kept, so `\n` stays two characters. */
function removeEscapes(inner: string): string {
  return inner.includes("\\")
    ? inner.replaceAll(/\\(["'\\\n])/g, (_, after: string) => (after === "\n" ? "" : after))
    : inner;
}

/** Maps an index (0 to length) of {@link StringLiteral.text} to its position. An escape maps to its backslash. */
export function positionInString(literal: StringLiteral, index: number): SourcePosition {
  const { raw } = literal;
  let at = pastJoinedLines(raw, 1);
  for (let done = 0; done < index && at < raw.length; done++) {
    const escaped = raw[at] === "\\" && "\"'\\".includes(raw[at + 1] ?? "x");
    at = pastJoinedLines(raw, at + (escaped ? 2 : 1));
  }
  return positionInRaw(literal, Math.min(at, raw.length));
}

function pastJoinedLines(raw: string, from: number): number {
  let at = from;
  while (raw[at] === "\\" && raw[at + 1] === "\n") at += 2;
  return at;
}

function positionInRaw({ raw, position }: StringLiteral, at: number): SourcePosition {
  const before = raw.slice(0, at);
  const newline = before.lastIndexOf("\n");
  if (newline === -1) return { ...position, column: position.column + at };
  return { file: position.file, line: position.line + before.split("\n").length - 1, column: at - newline };
}
