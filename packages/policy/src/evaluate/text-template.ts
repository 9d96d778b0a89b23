/** Parsing each string once keeps iteration cheap. References can nest, as in `$(size[$(host)])`. */

export interface TemplateReference {
  /** The reference as written, which stays in the string if the variable is undefined. */
  readonly raw: string;
  readonly name: Template;
  readonly bracket: "(" | "{";
}

export interface Template {
  readonly text: string;
  readonly parts: readonly (string | TemplateReference)[];
  readonly plain: boolean;
}

/** References nested deeper are treated as literal text, because each level rescans the string. */
const nestingMax = 16;

const closers = { "(": ")", "{": "}" } as const;

/** Parses a string. An unclosed reference, or one with an invalid name, is literal text. */
export function parseTemplate(text: string, depth = 0): Template {
  if (!text.includes("$") || depth > nestingMax) return { text, parts: [text], plain: true };
  const parts: (string | TemplateReference)[] = [];
  let from = 0;
  for (let at = text.indexOf("$"); at >= 0; at = text.indexOf("$", at + 1)) {
    const reference = readReference(text, at, depth);
    if (reference === undefined) continue;
    if (at > from) parts.push(text.slice(from, at));
    parts.push(reference);
    from = at + reference.raw.length;
    at = from - 1;
  }
  if (from < text.length || parts.length === 0) parts.push(text.slice(from));
  return { text, parts, plain: parts.length === 1 && typeof parts[0] === "string" };
}

/** Maximum length of a variable name. Without a limit, many unclosed references would take quadratic time. */
const nameLengthMax = 1024;
/** An index may contain spaces and brackets, as in `$(memory[build host])`. */
const validName = /^[^\s(){}[\]]*(?:\[[\s\S]*)?$/;

function readReference(text: string, at: number, depth: number): TemplateReference | undefined {
  const bracket = text[at + 1];
  if (bracket !== "(" && bracket !== "{") return undefined;
  const end = closingBracket(text, at + 1, bracket);
  if (end === undefined) return undefined;
  const name = parseTemplate(text.slice(at + 2, end), depth + 1);
  const literal = name.parts.filter((part) => typeof part === "string").join("");
  if (name.text === "" || !validName.test(literal)) return undefined;
  return { raw: text.slice(at, end + 1), name, bracket };
}

function closingBracket(text: string, open: number, bracket: "(" | "{"): number | undefined {
  const expected: string[] = [closers[bracket]];
  const last = Math.min(text.length, open + nameLengthMax);
  for (let at = open + 1; at < last; at += 1) {
    const character = text[at];
    if (character === expected.at(-1)) {
      expected.pop();
      if (expected.length === 0) return at;
    } else if (character === "$" && (text[at + 1] === "(" || text[at + 1] === "{")) {
      expected.push(text[at + 1] === "(" ? ")" : "}");
      at += 1;
    } else if (character === "(" && expected.at(-1) === ")") expected.push(")");
  }
  return undefined;
}

export function wholeListReference(text: string): string | undefined {
  const match = /^@(?:\(([^\s(){}]+)\)|\{([^\s(){}]+)\})$/.exec(text);
  return match?.[1] ?? match?.[2];
}

const simpleReference = /\$\([\w.:]{1,256}\)/;

export function hasReference(text: string): boolean {
  return text.includes("$") && (simpleReference.test(text) || !parseTemplate(text).plain);
}
