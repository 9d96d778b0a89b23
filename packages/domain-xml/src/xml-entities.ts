/**
 * Decodes XML's five predefined entities and character references; without a document type there are no others. The
 * parsing library's own decoding is disabled, because it would turn `&#10;` in an attribute into a line feed that the
 * next reader normalizes to a space.
 *
 * Source: https://www.w3.org/TR/xml/ (sections 2.2 characters, 3.3.3 attribute values, 4.6 entities).
 */
import { XmlError } from "./xml-problem.ts";

// biome-ignore lint/suspicious/noControlCharactersInRegex: these are the characters that XML forbids
const forbiddenCharacter = /[\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff]/;

/** Returns the offset of the first character that XML forbids, or -1. */
export function forbiddenCharacterAt(text: string): number {
  return text.search(forbiddenCharacter);
}

/** Also normalizes line endings to line feeds. @throws XmlError with the offset in `raw` */
export function decodeText(raw: string): string {
  const end = raw.indexOf("]]>");
  if (end >= 0) throw new XmlError("XML_MALFORMED", '"]]>" must be written "]]&gt;" in text.', end);
  const lines = raw.includes("\r") ? raw.replace(/\r\n?/g, "\n") : raw;
  return lines.includes("&") ? decodeEntities(lines) : lines;
}

/** As XML specifies, literal whitespace becomes a space. @throws XmlError with the offset in `raw` */
export function decodeAttribute(raw: string): string {
  const tag = raw.indexOf("<");
  if (tag >= 0) throw new XmlError("XML_MALFORMED", '"<" must be written "&lt;" in a value.', tag);
  const spaced = /[\t\r\n]/.test(raw) ? raw.replace(/\r\n|[\t\r\n]/g, " ") : raw;
  return spaced.includes("&") ? decodeEntities(spaced) : spaced;
}

const namedEntities: Readonly<Record<string, string>> = { lt: "<", gt: ">", amp: "&", quot: '"', apos: "'" };

function decodeEntities(raw: string): string {
  return raw.replace(/&([^;&\s]{0,12};)?/g, (whole: string, body: string | undefined, index: number) => {
    const name = body?.slice(0, -1) ?? "";
    const decoded = Object.hasOwn(namedEntities, name) ? namedEntities[name] : decodeCharacter(name);
    if (decoded !== undefined) return decoded;
    const written = body === undefined ? '"&" must be written "&amp;".' : `The entity ${whole} is not known.`;
    throw new XmlError("XML_BAD_ENTITY", written, index);
  });
}

function decodeCharacter(name: string): string | undefined {
  const match = /^#(?:x([0-9A-Fa-f]+)|([0-9]+))$/.exec(name);
  if (match === null) return undefined;
  const code = match[1] === undefined ? Number.parseInt(match[2] ?? "", 10) : Number.parseInt(match[1], 16);
  if (code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff)) return undefined;
  const character = String.fromCodePoint(code);
  return forbiddenCharacter.test(character) ? undefined : character;
}
