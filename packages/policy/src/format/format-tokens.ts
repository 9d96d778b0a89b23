/** Unlike the lexer, this keeps comments and both branches of an `@if`. The input must parse without errors. */
import { isGuardCode, isWordCode } from "../syntax/character-class.ts";

/** Role of a token in the layout. `start` is the first token of a promise or of a body's attribute. */
export type TokenRole =
  | "comment"
  | "macro"
  | "block"
  | "open-block"
  | "close-block"
  | "heading"
  | "guard"
  | "start"
  | "rest";

export interface FormatToken {
  readonly role: TokenRole;
  readonly text: string;
  readonly offset: number;
  /** Number of line feeds since the previous token. */
  readonly newlines: number;
  /** Whether the token is in a bundle, where promises put their attributes on separate lines. */
  readonly isInBundle: boolean;
}

/** Tokenizer state. It is saved at `@if` and restored at `@else`. */
interface TokenizerState {
  readonly block: "none" | "head" | "open";
  readonly isBundle: boolean;
  /** Number of open brackets in the current statement. */
  readonly depth: number;
  readonly isStarted: boolean;
}

const outside: TokenizerState = { block: "none", isBundle: false, depth: 0, isStarted: false };

export function tokenize(text: string): readonly FormatToken[] {
  const tokens: FormatToken[] = [];
  const branches: TokenizerState[] = [];
  let state = outside;
  for (let at = 0; at < text.length; ) {
    const from = blanksEnd(text, at);
    if (from >= text.length) break;
    const newlines = countNewlines(text, at, from);
    const found = formatTokenAt(text, from, state);
    if (found.text.startsWith("@if")) branches.push(state);
    if (found.text.startsWith("@else") && found.role === "macro") state = branches.at(-1) ?? state;
    if (found.text.startsWith("@endif")) branches.pop();
    tokens.push({ ...found, offset: from, newlines, isInBundle: state.isBundle });
    state = after(found, state);
    at = from + found.text.length;
  }
  return tokens;
}

type Found = Pick<FormatToken, "role" | "text">;

function formatTokenAt(text: string, at: number, state: TokenizerState): Found {
  if (text[at] === "#") return { role: "comment", text: lineFrom(text, at).trimEnd() };
  const isLineStart = at === 0 || text[at - 1] === "\n";
  if (isLineStart && /^@(if|else|endif)(?![a-zA-Z0-9_])/.test(text.slice(at, at + 8))) {
    return { role: "macro", text: lineFrom(text, at).trimEnd() };
  }
  if (state.block === "none") return { role: "block", text: tokenAt(text, at) };
  if (state.block === "head") {
    const token = tokenAt(text, at);
    return { role: token === "{" ? "open-block" : "rest", text: token };
  }
  return state.isStarted ? { role: "rest", text: tokenAt(text, at) } : statementAt(text, at, state);
}

function statementAt(text: string, at: number, { isBundle }: TokenizerState): Found {
  const token = tokenAt(text, at);
  if (token === "}") return { role: "close-block", text: token };
  const end = at + token.length;
  const isHeading = isBundle && isWordCode(text.charCodeAt(at)) && text[end] === ":" && text[end + 1] !== ":";
  if (isHeading) return { role: "heading", text: `${token}:` };
  const isQuoted = /^["']/.test(token) && text.startsWith("::", end);
  const guard = isQuoted ? `${token}::` : guardAt(text, at);
  return guard === undefined ? { role: "start", text: token } : { role: "guard", text: guard };
}

function after({ role, text }: Found, state: TokenizerState): TokenizerState {
  switch (role) {
    case "block":
      return { ...outside, block: "head", isBundle: text === "bundle" };
    case "open-block":
      return { ...state, block: "open" };
    case "close-block":
      return outside;
    case "start":
    case "rest":
      if (state.block !== "open") return state;
      if (text === ";" && state.depth === 0) return { ...state, isStarted: false };
      return { ...state, isStarted: true, depth: state.depth + bracketOf(text) };
    default:
      return state;
  }
}

export function bracketOf(text: string): number {
  if (text === "{" || text === "(") return 1;
  return text === "}" || text === ")" ? -1 : 0;
}

function tokenAt(text: string, at: number): string {
  const first = text[at] ?? "";
  if (first === '"' || first === "'") return quotedAt(text, at, first);
  if (first === "`") return text.slice(at, text.indexOf("`", at + 1) + 1);
  if (isWordCode(text.charCodeAt(at))) return wordAt(text, at);
  if ((first === "$" || first === "@") && /[({]/.test(text[at + 1] ?? "")) return variableAt(text, at);
  const two = text.slice(at, at + 2);
  return two === "=>" || two === "->" ? two : first;
}

function quotedAt(text: string, at: number, quote: string): string {
  let end = at + 1;
  while (end < text.length && text[end] !== quote) end += text[end] === "\\" ? 2 : 1;
  return text.slice(at, end + 1);
}

function wordAt(text: string, at: number): string {
  let end = at;
  while (isWordCode(text.charCodeAt(end))) end += 1;
  if (text[end] !== ":" || !isWordCode(text.charCodeAt(end + 1))) return text.slice(at, end);
  end += 1;
  while (isWordCode(text.charCodeAt(end))) end += 1;
  return text.slice(at, end);
}

function variableAt(text: string, at: number): string {
  let [depth, end] = [0, at + 1];
  do {
    depth += bracketOf(text[end] ?? "");
    end += 1;
  } while (depth > 0 && end < text.length);
  return text.slice(at, end);
}

/** Returns the class guard that starts at `at`, if any. A guard cannot span lines. */
function guardAt(text: string, at: number): string | undefined {
  let end = at;
  while (isGuardCode(text.charCodeAt(end))) {
    if (end > at && text.startsWith("::", end)) return text.slice(at, end + 2);
    end += 1;
  }
  return undefined;
}

function lineFrom(text: string, at: number): string {
  const end = text.indexOf("\n", at);
  return text.slice(at, end === -1 ? text.length : end);
}

function blanksEnd(text: string, from: number): number {
  let at = from;
  while (at < text.length && " \t\r\n".includes(text[at] ?? "")) at += 1;
  return at;
}

function countNewlines(text: string, from: number, to: number): number {
  let count = 0;
  for (let at = text.indexOf("\n", from); at !== -1 && at < to; at = text.indexOf("\n", at + 1)) count += 1;
  return count;
}
