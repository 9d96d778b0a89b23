import type { Call, Identifier, ListLiteral, Name, Value, VariableReference } from "./ast.ts";
import { takeMissingOpeningQuote, takeTypographicString, takeUnquoted, takeUnquotedXml } from "./broken-value.ts";
import { blockWords, type ParseContext } from "./parse-context.ts";
import { takeString } from "./parse-string.ts";

/** Real policy nests about four calls deep; the limit prevents a stack overflow on hostile input. */
const callDepthMax = 64;

export type ValuePlace = "right-side" | "element" | "argument";

/** Returns `undefined`, after reporting an error and without consuming input, if there is no value. */
export function parseValue(context: ParseContext, place: ValuePlace, depth = 0): Value | undefined {
  const { lexer } = context;
  switch (lexer.kind) {
    case "string":
    case "unterminated":
      return takeString(context);
    case "word":
      return parseWord(context, depth);
    case "variable":
      return parseVariable(context, depth);
    case "{":
      if (place !== "right-side") reportMisplacedList(context, place);
      return depth >= callDepthMax ? skipTooDeep(context) : parseList(context, depth);
    case "unknown":
      return parseUnknown(context, depth);
    case "(":
      return place === "right-side" ? parseWrongList(context, ")", depth) : reportMissingValue(context);
    default:
      return reportMissingValue(context);
  }
}

function reportMissingValue(context: ParseContext): undefined {
  const message = `a value is missing before ${context.found()}; write a quoted string, a list or a name`;
  context.reportHere("POLICY_MISSING_VALUE", message);
  return undefined;
}

function parseUnknown(context: ParseContext, depth: number): Value {
  const { lexer } = context;
  const first = lexer.text[lexer.start];
  if (first === "<") return takeUnquotedXml(context);
  return first === "[" && depth < callDepthMax
    ? parseWrongList(context, "]", depth)
    : takeUnquoted(context, lexer.start);
}

/** Recovers from a list in `[ ... ]` or `( ... )`. */
function parseWrongList(context: ParseContext, close: "]" | ")", depth: number): ListLiteral {
  const position = context.here();
  context.reportHere("POLICY_LIST_BRACKETS", "a list must be in braces", { hint: "{ ... }" });
  const elements = parseElements(context, close, "element", depth);
  return { kind: "list", position, elements };
}

export function atValue(context: ParseContext): boolean {
  const { kind } = context.lexer;
  return kind === "string" || kind === "word" || kind === "variable" || kind === "{" || kind === "unterminated";
}

function parseWord(context: ParseContext, depth: number): Value {
  const { lexer } = context;
  const { start } = lexer;
  if (lexer.text.charCodeAt(start) > 127) {
    const typographic = takeTypographicString(context);
    if (typographic !== undefined) return typographic;
  }
  const text = lexer.tokenText();
  if (blockWords.has(text)) {
    context.reportHere(
      "POLICY_RESERVED_WORD",
      `\`${text}\` starts a block and cannot be a value; quote it if it is text`,
      { hint: `"${text}"` },
    );
  }
  const name = context.takeIdentifier();
  if (lexer.kind === "(") return parseCall(context, name, depth);
  const isAdjacent =
    lexer.start === lexer.previousEnd && (lexer.kind === "unknown" || lexer.kind === ":" || lexer.kind === "::");
  if (isAdjacent) return takeUnquoted(context, start);
  const recovered = takeMissingOpeningQuote(context, start);
  if (recovered !== undefined) return recovered;
  const node: Name = { kind: "name", position: name.position, text };
  return node;
}

function parseVariable(context: ParseContext, depth: number): Value {
  const { lexer } = context;
  const raw = lexer.tokenText();
  const name = context.takeIdentifier();
  if (lexer.kind === "(") return parseCall(context, name, depth);
  const node: VariableReference = {
    kind: "variable",
    position: name.position,
    sigil: raw.startsWith("@") ? "@" : "$",
    name: raw.slice(2, -1),
    raw,
  };
  return node;
}

function reportMisplacedList(context: ParseContext, place: ValuePlace): void {
  const message =
    place === "element"
      ? "lists cannot be nested; give each element its own string, or name a list with @(name)"
      : "a list cannot be an argument; put it into a variable and pass @(name)";
  context.reportHere("POLICY_MISPLACED_LIST", message);
}

function parseList(context: ParseContext, depth: number): ListLiteral {
  const position = context.here();
  const elements = parseElements(context, "}", "element", depth);
  return { kind: "list", position, elements };
}

function parseCall(context: ParseContext, name: Identifier, depth: number): Value {
  if (depth >= callDepthMax) return skipTooDeep(context);
  const args = parseElements(context, ")", "argument", depth);
  const node: Call = { kind: "call", position: name.position, name, args };
  return node;
}

/** Closing bracket of a list or argument list. `]` occurs only in error recovery. */
type Closer = "}" | ")" | "]";

function isCloser(context: ParseContext, close: Closer): boolean {
  return close === "]" ? isBracketClose(context) : context.lexer.kind === close;
}

function isBracketClose(context: ParseContext): boolean {
  const { lexer } = context;
  return lexer.kind === "unknown" && lexer.text[lexer.start] === "]";
}

function parseElements(context: ParseContext, close: Closer, place: ValuePlace, depth: number): Value[] {
  const { lexer } = context;
  const open = lexer.start;
  const values: Value[] = [];
  lexer.advance();
  /** Offset of the comma or opening bracket before the current token, or -1 if a value precedes it. */
  let comma = open;
  let valueEnd = open + 1;
  for (;;) {
    if (isCloser(context, close)) {
      if (comma > open && close === ")") reportCommaBeforeClose(context, comma);
      lexer.advance();
      return values;
    }
    if (lexer.kind === ",") {
      if (comma !== -1)
        context.reportHere("POLICY_EXTRA_COMMA", "a value is missing before this comma; remove the comma");
      comma = lexer.start;
      lexer.advance();
      continue;
    }
    if (!canContinue(context) || isBracketClose(context)) break;
    if (comma === -1) context.reportMissing("POLICY_MISSING_COMMA", "a comma is missing here, between two values");
    const value = parseValue(context, place, depth + 1);
    if (value === undefined) break;
    values.push(value);
    valueEnd = lexer.previousEnd;
    comma = -1;
  }
  if (comma > open && lexer.kind === "word") lexer.moveTo(comma);
  lexer.previousEnd = valueEnd;
  reportUnclosed(context, open, close);
  return values;
}

function canContinue(context: ParseContext): boolean {
  const { kind } = context.lexer;
  if (kind === "word") return !context.nextIs("=>") && !context.atBlock();
  return kind === "unknown" || atValue(context);
}

function reportCommaBeforeClose(context: ParseContext, comma: number): void {
  context.sink.report("POLICY_EXTRA_COMMA", comma, comma + 1, "arguments do not end with a comma; remove it");
}

function reportUnclosed(context: ParseContext, open: number, close: Closer): void {
  const { lexer, source } = context;
  const what = close === ")" ? "argument list" : "list";
  const related = [{ position: source.positionAt(open), message: `the ${what} opens here` }];
  if (lexer.kind === ":" && close === "}") {
    context.reportHere("POLICY_UNQUOTED_JSON", 'inline JSON must be quoted: data => \'{ "key": "value" }\'', {
      related,
    });
    skipToClose(context, close);
    return;
  }
  const message = `this ${what} is not closed before ${context.found()}; add \`${close}\``;
  context.reportMissing("POLICY_UNCLOSED_LIST", message, { related });
  if (lexer.kind === "}" || lexer.kind === ")") if (closesOnThisLine(context)) lexer.advance();
}

/** A mismatched `)` or `}` on the same line counts as the intended bracket. On another line it may end the block. */
function closesOnThisLine(context: ParseContext): boolean {
  const { lexer, source } = context;
  return source.lineStart(lexer.start) === source.lineStart(lexer.previousEnd);
}

function skipToClose(context: ParseContext, close: Closer): void {
  const { lexer } = context;
  const open = close === "}" ? "{" : "(";
  for (let depth = 1; lexer.kind !== "end" && !context.atBlock(); ) {
    if (lexer.kind === "unterminated") {
      context.leaveUnterminated();
      continue;
    }
    if (lexer.kind === open) depth++;
    if (lexer.kind === close) depth--;
    lexer.advance();
    if (depth === 0) return;
  }
}

function skipTooDeep(context: ParseContext): Value {
  const position = context.here();
  const close = context.lexer.kind === "{" ? "}" : ")";
  context.reportHere("POLICY_TOO_DEEP", `calls nest deeper than ${callDepthMax}; put the inner part into a variable`);
  context.lexer.advance();
  skipToClose(context, close);
  return { kind: "list", position, elements: [] };
}
