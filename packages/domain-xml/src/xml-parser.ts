/**
 * Wraps fast-xml-parser with the checks that it lacks, and converts its result to elements.
 *
 * The library accepts two roots, text after the root and broken markup, so its validator runs first and trailing
 * content is checked here. It is configured to keep order, and to parse neither values nor entities. Parsing takes
 * milliseconds per definition, so `xml-reader.ts` calls this module only once per document shape.
 */
import { XMLParser, XMLValidator } from "fast-xml-parser";
import { decodeAttribute, decodeText, forbiddenCharacterAt } from "./xml-entities.ts";
import { offsetOf, XmlError } from "./xml-problem.ts";
import { type XmlElement, type XmlNode, xmlDepthMax } from "./xml-tree.ts";

/** A node as the library returns it. One key is the element's name, or marks another node type. */
type RawNode = Readonly<Record<string, unknown>>;

/** Receives all text that is not part of the tree: comments and processing instructions. */
export type IgnoredTextVisitor = (text: string) => void;

const attributesKey = ":@";
const textKey = "#text";
const cdataKey = "#cdata";
const commentKey = "#comment";
// The library declares the wrapper type `Symbol`, but returns the primitive.
const metadata = XMLParser.getMetaDataSymbol() as symbol;

const parser = new XMLParser({
  preserveOrder: true,
  ignoreAttributes: false,
  attributeNamePrefix: "",
  parseTagValue: false,
  parseAttributeValue: false,
  trimValues: false,
  processEntities: false,
  textNodeName: textKey,
  cdataPropName: cdataKey,
  commentPropName: commentKey,
  captureMetaData: true,
  // The library counts an element's ancestors, not the element itself.
  maxNestedTags: xmlDepthMax - 1,
  onDangerousProperty: (name: string): string => {
    throw new XmlError("XML_MALFORMED", `The name ${name} is not accepted.`, 0);
  },
});

/** Parses a document with exactly one root element. @throws XmlError at the first error */
export function parseDocument(text: string, onIgnored: IgnoredTextVisitor = () => {}): XmlElement {
  guard(text);
  const verdict = XMLValidator.validate(text);
  if (verdict !== true) throw toXmlError(text, verdict.err);
  const nodes = parseNodes(text);
  const roots = nodes.filter((node) => kindOf(node) === "element");
  const [root, second] = roots;
  if (root === undefined) throw new XmlError("XML_EMPTY", "No XML element was found.", 0);
  if (second !== undefined) {
    const message = `A second element follows <${nameOf(root)}>; a document has only one root element.`;
    throw new XmlError("XML_SECOND_ROOT", message, startOf(second));
  }
  for (const node of nodes) if (node !== root) visitIgnored(node, onIgnored);
  checkTrailing(text, root);
  return new TreeWalk(text, onIgnored).element(root);
}

function guard(text: string): void {
  const forbidden = forbiddenCharacterAt(text);
  if (forbidden >= 0) {
    const code = text.charCodeAt(forbidden).toString(16).toUpperCase().padStart(4, "0");
    throw new XmlError("XML_MALFORMED", `The character U+${code} is not allowed in XML.`, forbidden);
  }
  const declaration = text.search(/<!(?:DOCTYPE|ENTITY|ELEMENT|ATTLIST|NOTATION)/i);
  if (declaration >= 0) {
    const message = "A DOCTYPE is not allowed in libvirt XML; remove it.";
    throw new XmlError("XML_DOCUMENT_TYPE", message, declaration);
  }
  if (/^[\s\ufeff]*$/.test(text)) throw new XmlError("XML_EMPTY", "No XML element was found.", 0);
}

function parseNodes(text: string): readonly RawNode[] {
  try {
    return parser.parse(text);
  } catch (cause) {
    if (cause instanceof XmlError) throw cause;
    const message = cause instanceof Error ? cause.message : String(cause);
    if (message.includes("nested tags")) {
      throw new XmlError("XML_TOO_DEEP", `Elements nest more than ${xmlDepthMax} deep.`, 0);
    }
    const at = message.startsWith("Comment") ? text.lastIndexOf("<!--") : 0;
    throw new XmlError("XML_MALFORMED", message, Math.max(at, 0));
  }
}

/** Converts the validator's error, adding the position of an unclosed element, which the validator does not report. */
function toXmlError(text: string, error: { msg: string; line: number; col?: number }): XmlError {
  const open = error.msg.includes("found") ? lastOpen(parseNodes(text)) : undefined;
  if (open !== undefined) return new XmlError("XML_MALFORMED", `<${nameOf(open)}> is never closed.`, startOf(open));
  if (error.msg === "Start tag expected.") return new XmlError("XML_EMPTY", "No XML element was found.", 0);
  const offset = offsetOf(text, error.line, error.col ?? 1);
  if (!error.msg.includes("'&'")) return new XmlError("XML_MALFORMED", error.msg, offset);
  return new XmlError("XML_BAD_ENTITY", '"&" must be written "&amp;".', text.indexOf("&", offset - 2));
}

function lastOpen(nodes: readonly RawNode[]): RawNode | undefined {
  const open = nodes.findLast((node) => kindOf(node) === "element" && spanOf(node).endIndex === undefined);
  return open === undefined ? undefined : (lastOpen(childrenOf(open)) ?? open);
}

/** The library would silently drop whatever follows the root. */
function checkTrailing(text: string, root: RawNode): void {
  const end = spanOf(root).endIndex ?? text.length;
  const rest = text.slice(end).replace(/<!--[\s\S]*?-->|<\?[\s\S]*?\?>/g, (ignored) => " ".repeat(ignored.length));
  const at = rest.search(/\S/);
  if (at >= 0) throw new XmlError("XML_MALFORMED", `Unexpected text after </${nameOf(root)}>.`, end + at);
}

/** Opening delimiters of attribute values and of text. The closing delimiter is the same character, or `<` for `>`. */
const valueDelimiters = ["'", '"'];
const textDelimiters = [">"];

/** Converts the library's nodes to elements. It keeps the source to compute error offsets. */
class TreeWalk {
  readonly #text: string;
  readonly #onIgnored: IgnoredTextVisitor;

  constructor(text: string, onIgnored: IgnoredTextVisitor) {
    this.#text = text;
    this.#onIgnored = onIgnored;
  }

  element(node: RawNode): XmlElement {
    const offset = startOf(node);
    const attributes = new Map<string, string>();
    for (const [name, value] of Object.entries(node[attributesKey] ?? {})) {
      attributes.set(name, this.#decoded(String(value), offset, decodeAttribute, valueDelimiters));
    }
    const children = childrenOf(node).flatMap((child) => this.#child(child, offset));
    return { name: nameOf(node), attributes, children: withoutLayout(children), offset };
  }

  #child(node: RawNode, parentOffset: number): XmlNode[] {
    switch (kindOf(node)) {
      case "element":
        return [this.element(node)];
      case "text":
        return [this.#decoded(String(node[textKey]), parentOffset, decodeText, textDelimiters)];
      case "cdata":
        return childrenOf(node).map((text) => String(text[textKey]));
      case "aside":
        visitIgnored(node, this.#onIgnored);
        return [];
    }
  }

  /** The library gives no offset for values, so on an error the value is searched from the start of its element. */
  #decoded(raw: string, from: number, decode: (raw: string) => string, delimiters: readonly string[]): string {
    try {
      return decode(raw);
    } catch (error) {
      if (!(error instanceof XmlError)) throw error;
      const starts = delimiters.map(
        (delimiter) => this.#text.indexOf(delimiter + raw + delimiter.replace(">", "<"), from) + 1,
      );
      const start = starts.find((at) => at > 0) ?? from;
      throw new XmlError(error.code, error.message, start + error.offset);
    }
  }
}

/** Whitespace next to elements or with a line break is layout. Other whitespace in a leaf may be its value. */
function withoutLayout(children: readonly XmlNode[]): readonly XmlNode[] {
  const hasElements = children.some((node) => typeof node !== "string");
  return children.filter((node) => {
    if (typeof node !== "string" || node.trim() !== "") return true;
    return !hasElements && !node.includes("\n");
  });
}

function visitIgnored(node: RawNode, onIgnored: IgnoredTextVisitor): void {
  for (const value of Object.values(node[attributesKey] ?? {})) onIgnored(String(value));
  for (const text of kindOf(node) === "text" ? [node] : childrenOf(node)) onIgnored(String(text[textKey] ?? ""));
}

function nameOf(node: RawNode): string {
  return Object.keys(node).find((key) => key !== attributesKey) ?? "";
}

function kindOf(node: RawNode): "element" | "text" | "cdata" | "aside" {
  const name = nameOf(node);
  if (name === textKey) return "text";
  if (name === cdataKey) return "cdata";
  return name === commentKey || name.startsWith("?") ? "aside" : "element";
}

function childrenOf(node: RawNode): readonly RawNode[] {
  const children = node[nameOf(node)];
  return Array.isArray(children) ? children : [];
}

function spanOf(node: RawNode): { readonly startIndex?: number; readonly endIndex?: number } {
  return (node as { readonly [key: symbol]: object | undefined })[metadata] ?? {};
}

function startOf(node: RawNode): number {
  return spanOf(node).startIndex ?? 0;
}
