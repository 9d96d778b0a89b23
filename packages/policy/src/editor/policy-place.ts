/** An incomplete policy has no syntax tree, so the cursor's context is derived from the preceding tokens. */
import { DiagnosticSink } from "../syntax/diagnostic-sink.ts";
import { Lexer } from "../syntax/lexer.ts";
import { SourceText } from "../syntax/source-text.ts";

export interface PolicyPlace {
  /** `bundle`, `body` or `promise`, if the cursor is in such a block or its header. */
  readonly block?: string;
  /** The type in the block header, such as `agent` in `bundle agent main`. */
  readonly blockType?: string;
  readonly blockName?: string;
  /** Whether the cursor is inside the block's braces. False in the header. */
  readonly inBlock: boolean;
  readonly promiseType?: string;
  readonly inPromise: boolean;
  readonly attribute?: string;
  /** Names of the attributes that precede the cursor in the current promise or body. */
  readonly given: readonly string[];
  /** The word at the cursor. Empty if the cursor is between words. */
  readonly word: string;
  readonly wordStart: number;
  /** The partial variable name before the cursor, such as `sys.ho` in `$(sys.ho`. */
  readonly variable?: string;
  readonly inString: boolean;
}

type Draft = { -readonly [Key in keyof PolicyPlace]: PolicyPlace[Key] };

/** Returns the cursor context at `offset`. Scans only the preceding text and the rest of the word at the cursor. */
export function placeAt(text: string, offset: number): PolicyPlace {
  const source = new SourceText(text, "");
  const lexer = new Lexer(source, new DiagnosticSink(source));
  const place: Draft = { inBlock: false, inPromise: false, given: [], word: "", wordStart: offset, inString: false };
  let depth = 0;
  while (lexer.kind !== "end" && lexer.start < offset) {
    const isLast = lexer.end > offset || (lexer.end === offset && lexer.kind === "word");
    if (isLast) return withWord(place, lexer, offset);
    if (lexer.kind === "unterminated") return withWord(place, lexer, offset);
    depth = consumeToken(place, lexer, depth);
    lexer.advance();
  }
  return lexer.kind === "word" && lexer.start === offset ? withWord(place, lexer, offset) : place;
}

function withWord(place: Draft, lexer: Lexer, offset: number): PolicyPlace {
  const isString = lexer.kind === "string" || lexer.kind === "unterminated";
  const prefix = /[$@][({]([\w.:[\]]*)$/.exec(lexer.text.slice(lexer.start, offset))?.[1];
  const rest = /^[\w.:[\]]*/.exec(lexer.text.slice(offset, offset + wordMax))?.[0] ?? "";
  if (prefix !== undefined)
    return { ...place, variable: prefix, word: prefix + rest, wordStart: offset - prefix.length, inString: isString };
  if (lexer.kind === "word") return { ...place, word: lexer.tokenText(), wordStart: lexer.start };
  if (!isString) return place;
  return {
    ...place,
    inString: true,
    word: lexer.text.slice(lexer.start + 1, lexer.end - 1),
    wordStart: lexer.start + 1,
  };
}

const wordMax = 200;

/** Updates `place` for one token. @returns the number of open braces and parentheses within the block */
function consumeToken(place: Draft, lexer: Lexer, depth: number): number {
  if (!place.inBlock) {
    consumeHeaderToken(place, lexer);
    return 0;
  }
  switch (lexer.kind) {
    case "{":
    case "(":
      return depth + 1;
    case "}":
    case ")":
      if (depth === 0) Object.assign(place, emptyBlock);
      return Math.max(0, depth - 1);
    case ";":
      Object.assign(place, {
        inPromise: false,
        attribute: undefined,
        given: place.block === "body" ? place.given : [],
      });
      return 0;
    case ",":
      if (depth === 0) delete place.attribute;
      return depth;
    case "word":
      consumeWord(place, lexer, depth);
      return depth;
    case "string":
      if (depth === 0 && !lexer.atQuotedGuard()) place.inPromise = true;
      return depth;
    default:
      return depth;
  }
}

const emptyBlock = {
  block: undefined,
  blockType: undefined,
  blockName: undefined,
  promiseType: undefined,
  attribute: undefined,
  inBlock: false,
  inPromise: false,
  given: [],
};

function consumeHeaderToken(place: Draft, lexer: Lexer): void {
  if (lexer.kind === "{" && place.block !== undefined) place.inBlock = true;
  if (lexer.kind !== "word") return;
  const word = lexer.tokenText();
  if (place.block === undefined) place.block = word;
  else if (place.blockType === undefined) place.blockType = word;
  else place.blockName ??= word;
}

function consumeWord(place: Draft, lexer: Lexer, depth: number): void {
  if (depth > 0) return;
  const word = lexer.tokenText();
  if (lexer.peek() === "=>") {
    place.attribute = word;
    place.given = [...place.given, word];
  } else if (lexer.atHeading() && !place.inPromise && place.block === "bundle") {
    place.promiseType = word;
  }
}
