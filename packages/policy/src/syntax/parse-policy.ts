import type { Diagnostic } from "@berth/model";
import { bundleTypes, promiseTypes } from "../language/language-names.ts";
import type { Block, PolicyFile } from "./ast.ts";
import { closestWord } from "./closest-word.ts";
import { takeForeignComment } from "./foreign-comment.ts";
import { type BlockWord, parseBlock, parseBlockAfterWord } from "./parse-block.ts";
import { blockWords, ParseContext } from "./parse-context.ts";
import { skipToBlock } from "./recovery.ts";

export interface ParseResult {
  readonly ast: PolicyFile;
  /** Diagnostics in source order. If one is an `error`, the tree is incomplete and must not be applied. */
  readonly diagnostics: readonly Diagnostic[];
}

/** Maximum size of a policy file in UTF-16 code units, which is enough for about 40,000 guests. */
export const policyLengthMax = 8 * 1024 * 1024;

/**
 * Takes linear time on any input up to {@link policyLengthMax}. `file` is used in positions.
 * @param onProgress called periodically. Only an exception from it aborts the parse.
 */
export function parsePolicy(text: string, file: string, onProgress?: () => void): ParseResult {
  const position = { file, line: 1, column: 1 };
  const unreadable = findUnreadable(text);
  const context = new ParseContext(unreadable === undefined ? text : "", file);
  context.lexer.onProgress = onProgress;
  const blocks: Block[] = [];
  while (context.lexer.kind !== "end") {
    const block = parseTopLevel(context);
    if (block !== undefined) blocks.push(block);
  }
  const ast: PolicyFile = { kind: "policy-file", position, blocks };
  const diagnostics = unreadable === undefined ? context.sink.finish() : [{ ...unreadable, position }];
  return { ast, diagnostics };
}

function findUnreadable(text: string): Omit<Diagnostic, "position"> | undefined {
  if (text.length > policyLengthMax) {
    const message = `this file is longer than ${policyLengthMax} characters; split it using inputs`;
    return { severity: "error", code: "POLICY_TOO_LONG", message };
  }
  if (text.includes("\0")) {
    return {
      severity: "error",
      code: "POLICY_NOT_TEXT",
      message: "this file contains NUL characters, so it is not a policy file",
    };
  }
  if (text.startsWith("\uFEFF")) {
    const message = "this file starts with a byte order mark; save it as UTF-8 without one";
    return { severity: "error", code: "POLICY_BYTE_ORDER_MARK", message };
  }
  if (text.includes("\r") && !text.includes("\n")) {
    // Without line feeds, the first comment would extend to the end of the file.
    const message = "this file has CR line endings; convert it to LF or CRLF";
    return { severity: "error", code: "POLICY_LINE_ENDS", message };
  }
  return undefined;
}

function parseTopLevel(context: ParseContext): Block | undefined {
  const { lexer } = context;
  if (takeForeignComment(context)) return undefined;
  const text = lexer.kind === "word" ? lexer.tokenText() : "";
  if (blockWords.has(text)) return parseBlock(context, text as BlockWord);
  if (lexer.kind === "}" || lexer.kind === ";") {
    context.reportHere(
      "POLICY_EXTRA_BRACE",
      `this \`${lexer.kind}\` closes nothing; remove it, or look for an extra } above`,
    );
    lexer.advance();
    return undefined;
  }
  if (lexer.atHeading() && promiseTypes.includes(text)) {
    context.reportHere("POLICY_EXPECTED_BLOCK", `\`${text}:\` is outside a bundle; look for an extra } above`);
    skipToBlock(context);
    return undefined;
  }
  if (bundleTypes.includes(text) && context.nextIs("word")) {
    context.reportHere("POLICY_EXPECTED_BLOCK", "the word bundle is missing here", { hint: `bundle ${text}` });
    return parseBlockAfterWord(context, "bundle");
  }
  const meant = text !== "" && context.source.twoWordsFollow(lexer.end) ? closestWord(text, blockWords) : undefined;
  const message = `${context.found()} cannot start a block; only bundle, body and promise blocks are allowed at the top level`;
  context.reportHere("POLICY_EXPECTED_BLOCK", message, meant === undefined ? {} : { hint: meant });
  if (meant !== undefined) return parseBlock(context, meant as BlockWord);
  skipToBlock(context);
  return undefined;
}
