/**
 * JSON values in policy. Numbers keep their source text, so 20 digits lose no precision; policy only ever inserts them
 * into strings. Objects are maps in source order, because CFEngine iterates in that order, although it prints keys
 * sorted.
 */
import { fixedText } from "../functions/number-text.ts";

export interface JsonNumber {
  readonly kind: "number";
  readonly text: string;
}

export type JsonObject = ReadonlyMap<string, JsonValue>;
export type JsonValue = null | boolean | string | JsonNumber | readonly JsonValue[] | JsonObject;

export type JsonParse =
  | { readonly ok: true; readonly value: JsonValue }
  | { readonly ok: false; readonly error: string /** Zero-based offset of the error. */; readonly index: number };

/** Resolves an unquoted name in inline JSON to its value, or to `undefined` if the name is unknown. */
export type WordReader = (name: string) => JsonValue | undefined;

/** Maximum nesting depth of JSON. Real data is far shallower, and traversal is recursive. */
export const jsonDepthMax = 200;

export function parseJson(text: string, readName: WordReader = () => undefined): JsonParse {
  const reader: JsonReader = { text, at: 0, depth: 0, readName };
  try {
    const value = readValue(reader);
    skipBlanks(reader);
    if (reader.at < text.length) return { ok: false, error: notExpected(reader), index: reader.at };
    return { ok: true, value };
  } catch (error) {
    if (error instanceof JsonSyntax) return { ok: false, error: error.message, index: reader.at };
    throw error;
  }
}

/** Prints a value on one line with sorted keys, like CFEngine's compact JSON output. */
export function printJson(value: JsonValue): string {
  if (value === null || typeof value === "boolean") return String(value);
  if (typeof value === "string") return JSON.stringify(value);
  if (isJsonArray(value)) return `[${value.map(printJson).join(",")}]`;
  if (isJsonObject(value)) {
    return `{${sortedMembers(value)
      .map(([key, item]) => `${JSON.stringify(key)}:${printJson(item)}`)
      .join(",")}}`;
  }
  return numberText(value, 4);
}

/** As observed in CFEngine, a real has four decimals within JSON and two as a string. An integer stays as written. */
function numberText({ text }: JsonNumber, digits: number): string {
  return /[.eE]/.test(text) ? fixedText(Number(text), digits) : text;
}

/** Prints a value with two spaces of indentation per level, as `storejson` does. */
export function printJsonIndented(value: JsonValue, indent = ""): string {
  const inner = `${indent}  `;
  const items = isJsonArray(value)
    ? value.map((item) => `${inner}${printJsonIndented(item, inner)}`)
    : isJsonObject(value)
      ? sortedMembers(value).map(([key, item]) => `${inner}${JSON.stringify(key)}: ${printJsonIndented(item, inner)}`)
      : undefined;
  if (items === undefined) return printJson(value);
  const [open, close] = isJsonArray(value) ? ["[", "]"] : ["{", "}"];
  if (items.length === 0) return open === "[" ? "[]" : `{\n${indent}}`;
  return `${open}\n${items.join(",\n")}\n${indent}${close}`;
}

export function isJsonArray(value: JsonValue): value is readonly JsonValue[] {
  return Array.isArray(value);
}

export function isJsonObject(value: JsonValue): value is JsonObject {
  return value instanceof Map;
}

/** Decimals of a real as a string. CFEngine uses two in container references and some functions, four in others. */
export type FractionDigits = 2 | 4;

export function jsonScalarText(value: JsonValue, digits: FractionDigits = 2): string | undefined {
  if (value === null || isJsonArray(value) || isJsonObject(value)) return undefined;
  return typeof value === "object" ? numberText(value, digits) : String(value);
}

export function jsonEntries(value: JsonValue): [string, JsonValue][] {
  if (isJsonArray(value)) return value.map((item, index) => [String(index), item]);
  return isJsonObject(value) ? [...value] : [];
}

function sortedMembers(object: JsonObject): [string, JsonValue][] {
  return [...object].sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
}

export function jsonAt(value: JsonValue, path: readonly string[]): JsonValue | undefined {
  let current: JsonValue | undefined = value;
  for (const key of path) {
    if (current === undefined) return undefined;
    if (isJsonArray(current)) current = /^\d+$/.test(key) ? current[Number(key)] : undefined;
    else current = isJsonObject(current) ? current.get(key) : undefined;
  }
  return current;
}

/** Thrown only within this file. {@link parseJson} converts it to a result value. */
class JsonSyntax extends Error {}

interface JsonReader {
  readonly text: string;
  at: number;
  depth: number;
  readonly readName: WordReader;
}

function skipBlanks(reader: JsonReader): void {
  while (/[ \t\r\n]/.test(reader.text[reader.at] ?? "")) reader.at += 1;
}

function notExpected(reader: JsonReader): string {
  const found = reader.text[reader.at];
  return found === undefined
    ? "the JSON text ends too early"
    : `unexpected ${JSON.stringify(found)} at character ${reader.at + 1} of the JSON text`;
}

function readValue(reader: JsonReader): JsonValue {
  skipBlanks(reader);
  const first = reader.text[reader.at];
  if (first === "{") return nested(reader, readObject);
  if (first === "[") return nested(reader, readArray);
  if (first === '"') return readString(reader);
  return readWord(reader);
}

function nested<T>(reader: JsonReader, read: (reader: JsonReader) => T): T {
  reader.depth += 1;
  if (reader.depth > jsonDepthMax) throw new JsonSyntax(`JSON nested deeper than ${jsonDepthMax} levels`);
  reader.at += 1;
  const value = read(reader);
  reader.depth -= 1;
  return value;
}

function readObject(reader: JsonReader): JsonObject {
  const members: [string, JsonValue][] = [];
  while (!closes(reader, "}", members.length)) {
    skipBlanks(reader);
    const key = readKey(reader);
    skipBlanks(reader);
    expect(reader, ":");
    members.push([key, readValue(reader)]);
  }
  return new Map(members);
}

function readArray(reader: JsonReader): JsonValue[] {
  const items: JsonValue[] = [];
  while (!closes(reader, "]", items.length)) items.push(readValue(reader));
  return items;
}

/** Consumes either the closing bracket, returning true, or the comma before the next member. */
function closes(reader: JsonReader, bracket: string, membersSoFar: number): boolean {
  skipBlanks(reader);
  if (reader.text[reader.at] === bracket) {
    reader.at += 1;
    return true;
  }
  if (membersSoFar === 0) return false;
  expect(reader, ",");
  skipBlanks(reader);
  return reader.text[reader.at] === bracket && closes(reader, bracket, 0);
}

function expect(reader: JsonReader, character: string): void {
  if (reader.text[reader.at] !== character) throw new JsonSyntax(notExpected(reader));
  reader.at += 1;
}

const stringToken = /"(?:[^"\\]|\\[\s\S])*"/y;
const wordToken = /-?\d+(?:\.\d+)?(?:[eE][-+]?\d+)?|(?:true|false|null)(?!\w)/y;
const keyToken = /\w[\w-]*(?=\s*:)/y;
const nameToken = /[a-zA-Z_][\w.:]*(?:\[[^[\]]*\])*/y;

/** Reads an object key. As observed in CFEngine, a single word needs no quotes. */
function readKey(reader: JsonReader): string {
  keyToken.lastIndex = reader.at;
  const word = keyToken.exec(reader.text)?.[0];
  if (word === undefined) return readString(reader);
  reader.at += word.length;
  return word;
}

function readString(reader: JsonReader): string {
  stringToken.lastIndex = reader.at;
  const token = stringToken.exec(reader.text)?.[0];
  if (token === undefined) throw new JsonSyntax(notExpected(reader));
  reader.at += token.length;
  return unescapeString(token.slice(1, -1));
}

const escapes: Readonly<Record<string, string>> = { n: "\n", t: "\t", r: "\r", b: "\b", f: "\f" };

function unescapeString(text: string): string {
  return text.replace(/\\(?:u([0-9a-fA-F]{4})|([\s\S]))/g, (_, hex: string | undefined, single: string) =>
    hex === undefined ? (escapes[single] ?? single) : String.fromCharCode(Number.parseInt(hex, 16)),
  );
}

function readWord(reader: JsonReader): JsonValue {
  wordToken.lastIndex = reader.at;
  const token = wordToken.exec(reader.text)?.[0];
  if (token === undefined) return readNamed(reader);
  reader.at += token.length;
  if (token === "null") return null;
  if (token === "true" || token === "false") return token === "true";
  return { kind: "number", text: token };
}

function readNamed(reader: JsonReader): JsonValue {
  nameToken.lastIndex = reader.at;
  const name = nameToken.exec(reader.text)?.[0];
  const value = name === undefined ? undefined : reader.readName(name);
  if (name === undefined || value === undefined) throw new JsonSyntax(notExpected(reader));
  reader.at += name.length;
  return value;
}
