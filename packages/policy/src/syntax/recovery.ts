import type { ParseContext } from "./parse-context.ts";

/** Consumes at least one token unless it is already at the end of the block. */
export function skipStatement(context: ParseContext): void {
  const { lexer } = context;
  const from = lexer.start;
  for (let depth = 0; lexer.kind !== "end" && !context.atBlock(); ) {
    if (lexer.kind === "unterminated") {
      context.leaveUnterminated();
      continue;
    }
    if (lexer.kind === ";") {
      lexer.advance();
      return;
    }
    if (lexer.kind === "{") depth++;
    if (lexer.kind === "}" && depth-- === 0) return;
    if (lexer.start > from && startsLine(context) && (lexer.atHeading() || lexer.guardEnd() !== -1)) return;
    lexer.advance();
  }
}

export function skipToBlock(context: ParseContext): void {
  const { lexer } = context;
  while (lexer.kind !== "end" && !context.atBlock()) {
    if (lexer.kind === "unterminated") context.leaveUnterminated();
    else lexer.advance();
  }
}

function startsLine(context: ParseContext): boolean {
  const { lexer, source } = context;
  return source.lineStart(lexer.start) > lexer.previousEnd - 1;
}
