import type { Attribute, Guard, Identifier, StringLiteral, Value } from "./ast.ts";
import { blockWords, type ParseContext } from "./parse-context.ts";
import { stringNode } from "./parse-string.ts";
import { atValue, parseValue } from "./parse-value.ts";
import { closingQuote } from "./text-search.ts";

/** Returns `undefined`, after reporting an error, if the value cannot be parsed. `guard` applies only in a body. */
export function parseAttribute(context: ParseContext, guard: Guard | undefined): Attribute | undefined {
  const { lexer } = context;
  if (lexer.end - lexer.start <= "promise".length && blockWords.has(lexer.tokenText())) {
    context.reportHere(
      "POLICY_RESERVED_WORD",
      `\`${lexer.tokenText()}\` starts a block and cannot be an attribute name`,
    );
  }
  const name = takeName(context);
  if (!takeArrow(context, name.text)) return undefined;
  const start = lexer.start;
  const value = parseValue(context, "right-side");
  if (value === undefined) return undefined;
  const recovered = value.kind === "string" ? recoverString(context, name.text, value, start) : value;
  return withGuard({ kind: "attribute", position: name.position, name, value: recovered }, guard);
}

function takeName(context: ParseContext): Identifier {
  const { lexer, sink } = context;
  const { start } = lexer;
  if (lexer.text[lexer.end] !== "-") return context.takeIdentifier();
  const hyphenated = hyphenatedPattern.exec(lexer.text.slice(start, start + nameLengthMax))?.[1];
  if (hyphenated === undefined) return context.takeIdentifier();
  const position = context.here();
  const text = hyphenated.replaceAll("-", "_");
  const end = start + hyphenated.length;
  sink.report("POLICY_BAD_ATTRIBUTE_NAME", start, end, "an attribute's name is letters, digits and _", { hint: text });
  lexer.moveTo(end);
  return { kind: "identifier", position, text };
}

const hyphenatedPattern = /^(\w+(?:-\w+)+)[ \t]*=>/;

const nameLengthMax = 80;

function withGuard(attribute: Attribute, guard: Guard | undefined): Attribute {
  return guard === undefined ? attribute : { ...attribute, guard };
}

function takeArrow(context: ParseContext, name: string): boolean {
  const { lexer, sink } = context;
  if (context.take("=>")) return true;
  const message = `an attribute and its value are joined by =>: ${name} => "..."`;
  const wrong = lexer.start;
  const isEquals = lexer.kind === "unknown" && lexer.text[wrong] === "=";
  if (isEquals || lexer.kind === "->" || lexer.kind === ":") {
    lexer.advance();
    const greater =
      isEquals && lexer.kind === "unknown" && (lexer.text[lexer.start] === ">" || lexer.text[lexer.start] === "=");
    const end = greater ? lexer.end : lexer.previousEnd;
    if (greater) lexer.advance();
    sink.report("POLICY_EXPECTED_ARROW", wrong, end, message);
    return true;
  }
  if (atValue(context) && !(lexer.kind === "word" && context.nextIs("=>"))) {
    context.reportMissing("POLICY_EXPECTED_ARROW", message);
    return true;
  }
  context.reportMissing("POLICY_MISSING_VALUE", `the attribute \`${name}\` has no value; write ${name} => "..."`);
  return false;
}

function recoverString(context: ParseContext, name: string, value: StringLiteral, start: number): Value {
  const { lexer } = context;
  const isAdjacent = lexer.start === lexer.previousEnd;
  switch (lexer.kind) {
    case "unknown":
      if (isConcatOperator(context)) return takeJoined(context, value);
      if (value.text.trim() === "") return takeTextAfterStray(context, name, value, start);
      return isAdjacent || lexer.text[lexer.start] === "<" ? takeTextAfterQuote(context, value, start) : value;
    case "word":
    case "variable":
      return isAdjacent ? takeTextAfterQuote(context, value, start) : value;
    case "string":
      return isNextPromiser(context) ? value : takeAdjacent(context, name, value, start);
    default:
      return value;
  }
}

function isConcatOperator(context: ParseContext): boolean {
  return "+.~".includes(context.lexer.text[context.lexer.start] ?? " ");
}

function takeJoined(context: ParseContext, first: StringLiteral): StringLiteral {
  const { lexer } = context;
  const operator = lexer.tokenText();
  context.reportHere(
    "POLICY_ADJACENT_STRINGS",
    `strings are not joined by ${operator}; write one string, or concat(...)`,
    {
      hint: "concat(...)",
    },
  );
  while (lexer.kind === "unknown" && isConcatOperator(context)) {
    lexer.advance();
    if (atValue(context)) parseValue(context, "right-side");
  }
  return first;
}

/** Whether the current string starts the next promise, which means that a semicolon is missing. */
function isNextPromiser(context: ParseContext): boolean {
  const { lexer, source } = context;
  const sameLine = source.lineStart(lexer.start) === source.lineStart(lexer.previousEnd);
  if (context.nextIs("word") || context.nextIs("->") || context.nextIs("::")) return true;
  return !sameLine && context.nextIs(";");
}

/** Recovers from `attribute => " " <text> "`: a stray blank string before the intended text. */
function takeTextAfterStray(context: ParseContext, name: string, stray: StringLiteral, start: number): Value {
  const { lexer, sink } = context;
  const message = `the value of ${name} ends here: ${stray.raw} is a whole string, and the text after it is outside the quotes; remove this ${stray.raw} and open the quote right before the text`;
  sink.report("POLICY_STRAY_STRING", start, lexer.previousEnd, message);
  const from = lexer.start;
  const close = context.maySearch() ? lexer.text.indexOf(stray.raw[0] ?? '"', from) : -1;
  if (close === -1) return stray;
  lexer.moveTo(close + 1);
  return stringNode(context, from, close + 1, lexer.text.slice(from, close));
}

/** Recovers from an unescaped quote, as in `"... "inner" ..."`, by resuming after the quote that ends the statement. */
function takeTextAfterQuote(context: ParseContext, value: StringLiteral, start: number): Value {
  const { lexer, sink } = context;
  const quote = value.raw[0] ?? '"';
  const message = `the string ends at this quote, and text follows; write \\${quote} for a quote inside the text, or quote the whole with ${quote === '"' ? "'" : '"'}`;
  sink.report("POLICY_TEXT_AFTER_STRING", lexer.previousEnd - 1, lexer.previousEnd, message, { hint: `\\${quote}` });
  const close = context.maySearch() ? closingQuote(lexer.text, quote, lexer.start) : -1;
  if (close === -1) return value;
  lexer.moveTo(close + 1);
  return stringNode(context, start, close + 1, lexer.text.slice(start + 1, close));
}

/** Recovers from adjacent strings, as in `attribute => "a" "b"`. The first is the value, unless it is blank. */
function takeAdjacent(context: ParseContext, name: string, first: StringLiteral, start: number): Value {
  const { lexer, sink } = context;
  const stray = first.text.trim() === "";
  const firstEnd = lexer.previousEnd;
  if (stray) {
    const message = `the value of ${name} ends here: ${first.raw} is a whole string, and another follows; remove this ${first.raw}`;
    sink.report("POLICY_STRAY_STRING", start, firstEnd, message);
  } else {
    const message = "adjacent strings are not concatenated; write one string, or concat(...)";
    context.reportHere("POLICY_ADJACENT_STRINGS", message, { hint: "concat(...)" });
  }
  let last: Value = first;
  while (lexer.kind === "string") last = parseValue(context, "right-side") ?? last;
  return stray ? last : first;
}
