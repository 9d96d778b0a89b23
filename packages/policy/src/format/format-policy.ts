/** The policy formatter. It changes only the layout, and preserves meaning and comments. */
import type { Diagnostic } from "@berth/model";
import type { PolicyFile } from "../syntax/ast.ts";
import { parsePolicy } from "../syntax/parse-policy.ts";
import { piecesOf } from "./policy-pieces.ts";
import { printPieces } from "./print-policy.ts";

export type FormatResult =
  | { readonly kind: "formatted"; readonly text: string }
  /** The policy has syntax errors, so it is not formatted. */
  | { readonly kind: "broken"; readonly diagnostics: readonly Diagnostic[] }
  /** Formatting would have changed the meaning or the comments. */
  | { readonly kind: "unsafe" };

/**
 * Formats a policy. As a safeguard, the output is parsed again and compared with the input.
 *
 * @param file the file name to use in positions
 */
export function formatPolicy(text: string, file: string): FormatResult {
  const before = parsePolicy(text, file);
  const errors = before.diagnostics.filter(({ severity }) => severity === "error");
  if (errors.length > 0) return { kind: "broken", diagnostics: errors };
  const pieces = piecesOf(text);
  const plain = printPieces(pieces);
  // Preserve CRLF line endings.
  const printed = text.includes("\r\n") ? plain.replace(/\r?\n/g, "\r\n") : plain;
  const after = parsePolicy(printed, file);
  const isSame = meaningOf(before.ast) === meaningOf(after.ast) && commentsOf(pieces) === commentsOf(piecesOf(printed));
  return isSame ? { kind: "formatted", text: printed } : { kind: "unsafe" };
}

/** Serializes the syntax tree without positions, for comparison. */
function meaningOf(ast: PolicyFile): string {
  return JSON.stringify(ast, (key, value) => (key === "position" ? undefined : value));
}

function commentsOf(pieces: ReturnType<typeof piecesOf>): string {
  return pieces.flatMap(({ role, text }) => (role === "comment" || role === "macro" ? [text] : [])).join("\n");
}
