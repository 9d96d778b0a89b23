/**
 * Renders CFEngine's dialect of Mustache: `{{x}}` with HTML escaping, `{{{x}}}` and `{{&x}}` without, and the sections
 * `{{#x}}` and `{{^x}}`. It also supports `{{-top-}}` for the root, `{{@}}` for the current key or index, `{{.}}` for
 * the current value, and `{{$x}}` and `{{%x}}` for compact and indented JSON. Any other tag that refers to an array or
 * object is an error.
 */
import {
  isJsonArray,
  isJsonObject,
  type JsonValue,
  jsonEntries,
  jsonScalarText,
  printJson,
  printJsonIndented,
} from "../evaluate/json-value.ts";
import { type MustachePart, parseMustache } from "./mustache-syntax.ts";

export type MustacheResult =
  | { readonly ok: true; readonly text: string }
  | { readonly ok: false; readonly error: string };

interface Frame {
  readonly value: JsonValue;
  readonly key?: string;
  readonly outer?: Frame;
}

interface Rendering {
  text: string;
  error?: string;
}

const textMax = 8 * 1024 * 1024;

export function renderMustache(template: string, value: JsonValue): MustacheResult {
  const parsed = parseMustache(template);
  if (!parsed.ok) return parsed;
  const rendering: Rendering = { text: "" };
  renderParts(parsed.parts, { value }, rendering);
  return rendering.error === undefined ? { ok: true, text: rendering.text } : { ok: false, error: rendering.error };
}

function renderParts(parts: readonly MustachePart[], frame: Frame, rendering: Rendering): void {
  for (const part of parts) {
    if (rendering.error !== undefined) return;
    if (typeof part === "string") rendering.text += part;
    else if (part.kind === "section") renderSection(part, frame, rendering);
    else rendering.text += tagText(part, frame, rendering);
    if (rendering.text.length > textMax) rendering.error = `the template gives more than ${textMax} characters`;
  }
}

function renderSection(
  section: Extract<MustachePart, { readonly kind: "section" }>,
  frame: Frame,
  rendering: Rendering,
): void {
  const value = lookUp(section.name, frame);
  const isContainer = value !== undefined && (isJsonArray(value) || isJsonObject(value));
  if (value !== undefined && typeof value !== "boolean" && !isContainer) {
    rendering.error = `{{#${section.name}}} needs true, false, a list or a map, not ${printJson(value)}`;
    return;
  }
  const entries = isContainer ? jsonEntries(value) : [];
  if (section.inverted) {
    if (value === undefined || value === false || (isContainer && entries.length === 0)) {
      renderParts(section.parts, frame, rendering);
    }
    return;
  }
  if (value === undefined || value === false) return;
  // An object is iterated only if the section uses `{{@}}`. Otherwise it becomes the section's context.
  if (value === true) renderParts(section.parts, frame, rendering);
  else if (isJsonObject(value) && !section.usesKey) renderParts(section.parts, { value, outer: frame }, rendering);
  else for (const [key, item] of entries) renderParts(section.parts, { value: item, key, outer: frame }, rendering);
}

function tagText(tag: Extract<MustachePart, { readonly kind: "tag" }>, frame: Frame, rendering: Rendering): string {
  if (tag.name === "@") {
    const key = keyOf(frame);
    if (key === undefined) rendering.error = "{{@}} has a meaning only in a section that runs through a list or map";
    return key ?? "";
  }
  const value = lookUp(tag.name, frame);
  if (value === undefined) return "";
  const isContainer = isJsonArray(value) || isJsonObject(value);
  if (tag.style === "json" && isContainer) return printJson(value);
  if (tag.style === "indented" && isContainer) return printJsonIndented(value);
  if (isContainer) {
    rendering.error = `{{${tag.name}}} is a list or a map; write {{$${tag.name}}} for its JSON`;
    return "";
  }
  const text = jsonScalarText(value) ?? "";
  return tag.style === "escaped" ? text.replace(/[&<>"]/g, (sign) => htmlNames[sign] ?? sign) : text;
}

const htmlNames: Readonly<Record<string, string>> = { "&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;" };

function keyOf(frame: Frame | undefined): string | undefined {
  return frame === undefined ? undefined : (frame.key ?? keyOf(frame.outer));
}

function lookUp(name: string, frame: Frame): JsonValue | undefined {
  if (name === ".") return frame.value;
  if (name === "-top-") return frame.outer === undefined ? frame.value : lookUp(name, frame.outer);
  const [first = "", ...rest] = name.split(".");
  for (let each: Frame | undefined = frame; each !== undefined; each = each.outer) {
    let found = memberOf(each.value, first);
    if (found === undefined) continue;
    for (const part of rest) found = found === undefined ? undefined : memberOf(found, part);
    return found;
  }
  return undefined;
}

function memberOf(value: JsonValue, name: string): JsonValue | undefined {
  return isJsonObject(value) ? value.get(name) : undefined;
}
