/** A line with only a section tag or a comment produces no output. `{{=<% %>=}}` changes the delimiters. */

export type TagStyle = "escaped" | "plain" | "json" | "indented";

export type MustachePart =
  | string
  | { readonly kind: "tag"; readonly name: string; readonly style: TagStyle }
  | {
      readonly kind: "section";
      readonly name: string;
      readonly inverted: boolean;
      readonly usesKey: boolean;
      readonly parts: readonly MustachePart[];
    };

export type MustacheParse =
  | { readonly ok: true; readonly parts: readonly MustachePart[] }
  | { readonly ok: false; readonly error: string };

interface OpenSection {
  readonly name: string;
  readonly inverted: boolean;
  usesKey: boolean;
  readonly parts: MustachePart[];
}

interface Reader {
  readonly text: string;
  at: number;
  open: string;
  close: string;
}

const depthMax = 100;

export function parseMustache(text: string): MustacheParse {
  const reader: Reader = { text, at: 0, open: "{{", close: "}}" };
  const stack: OpenSection[] = [{ name: "", inverted: false, usesKey: false, parts: [] }];
  for (let tag = nextTag(reader); tag !== undefined; tag = nextTag(reader)) {
    if (!tag.ok) return tag;
    const top = stack.at(-1);
    if (top === undefined) break;
    if (tag.before !== "") top.parts.push(tag.before);
    const error = applyTag(tag, stack, reader);
    if (error !== undefined) return { ok: false, error };
  }
  const [root, unclosed] = stack;
  if (unclosed !== undefined) return { ok: false, error: `{{#${unclosed.name}}} is never closed` };
  return { ok: true, parts: [...(root?.parts ?? []), text.slice(reader.at)] };
}

interface Tag {
  readonly ok: true;
  readonly before: string;
  readonly sign: string;
  readonly name: string;
}

const signs = "#^/!=&$%>{";

function nextTag(reader: Reader): Tag | Extract<MustacheParse, { ok: false }> | undefined {
  const { text, open, close } = reader;
  const start = text.indexOf(open, reader.at);
  if (start < 0) return undefined;
  const first = text[start + open.length] ?? "";
  const sign = signs.includes(first) ? first : "";
  const ending = sign === "{" ? `}${close}` : sign === "=" ? `=${close}` : close;
  const end = text.indexOf(ending, start + open.length + sign.length);
  if (end < 0) return { ok: false, error: `${JSON.stringify(text.slice(start, start + 20))} is an unclosed tag` };
  const name = text.slice(start + open.length + sign.length, end).trim();
  const before = text.slice(reader.at, start);
  const after = end + ending.length;
  const line = "#^/!=".includes(sign) && sign !== "" ? ownLine(text, start, after) : undefined;
  reader.at = line?.end ?? after;
  return { ok: true, sign, name, before: line === undefined ? before : before.slice(0, before.length - line.indent) };
}

/** If the tag is alone on its line, returns its indentation and the start of the next line. */
function ownLine(text: string, start: number, after: number): { indent: number; end: number } | undefined {
  const lineStart = text.lastIndexOf("\n", start - 1) + 1;
  const indent = start === 0 ? "" : text.slice(lineStart, start);
  const rest = /[ \t]*(?:\r?\n|$)/y;
  rest.lastIndex = after;
  const match = rest.exec(text);
  if (match === null || indent.trim() !== "") return undefined;
  return { indent: indent.length, end: after + match[0].length };
}

function applyTag({ sign, name }: Tag, stack: OpenSection[], reader: Reader): string | undefined {
  const top = stack.at(-1);
  if (top === undefined || sign === "!" || sign === ">") return undefined;
  if (sign === "#" || sign === "^") {
    if (stack.length > depthMax) return `sections nest deeper than ${depthMax}`;
    stack.push({ name, inverted: sign === "^", usesKey: false, parts: [] });
  } else if (sign === "/") {
    if (stack.length === 1 || top.name !== name) return `{{/${name}}} closes no section; {{#${top.name}}} is open`;
    stack.pop();
    stack.at(-1)?.parts.push({ kind: "section", ...top });
  } else if (sign === "=") {
    [reader.open = "{{", reader.close = "}}"] = name.split(/\s+/);
  } else {
    if (name === "@") top.usesKey = true;
    const styles: Readonly<Record<string, TagStyle>> = { "&": "plain", "{": "plain", $: "json", "%": "indented" };
    top.parts.push({ kind: "tag", name, style: styles[sign] ?? "escaped" });
  }
  return undefined;
}
