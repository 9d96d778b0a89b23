/** The policy formatter. It changes only the layout, and preserves meaning and comments. */
import type { Diagnostic } from "@berth/model";
import type { PolicyFile } from "../syntax/ast.ts";
import { parsePolicy } from "../syntax/parse-policy.ts";
import { tokenize } from "./format-tokens.ts";
import { printTokens } from "./print-policy.ts";

export type FormatResult =
  | { readonly kind: "formatted"; readonly text: string }
  /** The policy has syntax errors, so it is not formatted. */
  | { readonly kind: "broken"; readonly diagnostics: readonly Diagnostic[] }
  /** Formatting would have changed the meaning or the comments. */
  | { readonly kind: "unsafe" };

/** Formats a policy, and as a safeguard compares the parsed output with the input. `file` is used in positions. */
export function formatPolicy(text: string, file: string): FormatResult {
  const before = parsePolicy(text, file);
  const errors = before.diagnostics.filter(({ severity }) => severity === "error");
  if (errors.length > 0) return { kind: "broken", diagnostics: errors };
  const tokens = tokenize(text);
  const plain = printTokens(tokens);
  const printed = text.includes("\r\n") ? plain.replace(/\r?\n/g, "\r\n") : plain;
  const after = parsePolicy(printed, file);
  const isSame =
    serializeAst(before.ast) === serializeAst(after.ast) && commentsOf(tokens) === commentsOf(tokenize(printed));
  return isSame ? { kind: "formatted", text: printed } : { kind: "unsafe" };
}

function serializeAst(ast: PolicyFile): string {
  return JSON.stringify(ast, (key, value) => (key === "position" ? undefined : value));
}

function commentsOf(tokens: ReturnType<typeof tokenize>): string {
  return tokens.flatMap(({ role, text }) => (role === "comment" || role === "macro" ? [text] : [])).join("\n");
}
