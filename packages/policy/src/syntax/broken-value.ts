/** A value with missing quotes is reported once and treated as the intended string, so that parsing continues. */
import type { StringLiteral } from "./ast.ts";
import type { ParseContext } from "./parse-context.ts";
import { stringNode } from "./parse-string.ts";
import { closingAngle } from "./text-search.ts";

/** Recovers `kvm",`, from `start` to the current quote. Returns `undefined` if that quote does not end a value. */
export function takeMissingOpeningQuote(context: ParseContext, start: number): StringLiteral | undefined {
  const { lexer, sink, source } = context;
  const quote = lexer.start;
  if (lexer.kind !== "string" && lexer.kind !== "unterminated") return undefined;
  if (quote !== lexer.previousEnd || !isValueEnd(lexer.text, quote + 1, source.lineEnd(quote))) return undefined;
  const quoteCharacter = lexer.text[quote] ?? "";
  const text = lexer.text.slice(start, quote);
  const message = `this string has no opening quote; add ${quoteCharacter} before it`;
  sink.report("POLICY_MISSING_OPENING_QUOTE", start, quote + 1, message, {
    hint: quoteCharacter + text + quoteCharacter,
  });
  lexer.moveTo(quote + 1);
  return stringNode(context, start, quote + 1, text);
}

function isValueEnd(text: string, at: number, lineEnd: number): boolean {
  let next = at;
  while (next < lineEnd && " \t\r".includes(text[next] ?? "")) next++;
  return next >= lineEnd || ",;)}".includes(text[next] ?? "");
}

/** Recovers a value such as `4.5`, `/srv/x.xml` or `$(x y)` at `start`. The current token is its first or second. */
export function takeUnquoted(context: ParseContext, start: number): StringLiteral {
  const { lexer, sink } = context;
  const { text } = lexer;
  const isVariable = "$@".includes(text[start] ?? "x") && "({".includes(text[start + 1] ?? "x");
  const stops = isVariable ? "\t\r\n,;\"'`#=" : " \t\r\n,;{}()\"'`#=";
  let end = start + 1;
  while (end < text.length && !stops.includes(text[end] ?? "")) end++;
  const written = text.slice(start, end).trimEnd();
  lexer.moveTo(start + written.length);
  const recovered = isVariable ? undefined : takeMissingOpeningQuote(context, start);
  if (recovered !== undefined) return recovered;
  const message = isVariable
    ? "invalid variable reference: its closing bracket is missing, or its name contains an invalid character"
    : "only a name or a whole number may be unquoted; quote this value";
  sink.report(
    "POLICY_UNQUOTED_VALUE",
    start,
    start + written.length,
    message,
    isVariable ? {} : { hint: `"${written}"` },
  );
  return stringNode(context, start, start + written.length, written);
}

export function takeUnquotedXml(context: ParseContext): StringLiteral {
  const { lexer, sink, source } = context;
  const { start } = lexer;
  const message = "XML must be quoted; use a kind of quote that the XML does not contain";
  sink.report("POLICY_XML_WITHOUT_QUOTES", start, source.lineEnd(start), message);
  const close = context.maySearch() ? closingAngle(lexer.text, start) : -1;
  const end = close === -1 ? source.lineEnd(start) : close + 1;
  lexer.moveTo(end);
  return stringNode(context, start, end, lexer.text.slice(start, end));
}

const typographicQuotes = "\u201c\u201d\u201e\u201f\u2018\u2019\u201a\u00ab\u00bb";

export function takeTypographicString(context: ParseContext): StringLiteral | undefined {
  const { lexer, sink, source } = context;
  const { start, text } = lexer;
  if (lexer.kind !== "word" || !typographicQuotes.includes(text[start] ?? "")) return undefined;
  const lineEnd = source.lineEnd(start);
  let close = start + 1;
  while (close < lineEnd && !typographicQuotes.includes(text[close] ?? "")) close++;
  if (close >= lineEnd) return undefined;
  const inner = text.slice(start + 1, close);
  sink.report("POLICY_TYPOGRAPHIC_QUOTES", start, close + 1, "these are typographic quotes; write plain ones", {
    hint: `"${inner}"`,
  });
  lexer.moveTo(close + 1);
  return stringNode(context, start, close + 1, inner);
}

const promiserPattern = /^[^\s"'`;,{}=#]+(?=\s*(?:;|->|[a-z_]+\s*=>))/;

const promiserLengthMax = 256;

export function takeUnquotedPromiser(context: ParseContext): StringLiteral | undefined {
  const { lexer, sink } = context;
  const { start } = lexer;
  const typographic = takeTypographicString(context);
  if (typographic !== undefined) return typographic;
  const written = promiserPattern.exec(lexer.text.slice(start, start + promiserLengthMax))?.[0];
  if (written === undefined) return undefined;
  const end = start + written.length;
  sink.report("POLICY_UNQUOTED_PROMISER", start, end, "a promiser must be quoted", { hint: `"${written}"` });
  lexer.moveTo(end);
  return stringNode(context, start, end, written);
}
