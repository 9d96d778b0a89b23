import { describe, expect, test } from "vitest";
import { decodeText, withPlainLineEnds } from "../../src/process/decoded-text.ts";

const typed = "# Größe für Zoë\nname: läden\n";
const swapped = (text: string) => Buffer.from(text, "utf16le").swap16();

describe("decodeText", () => {
  test.each([
    ["UTF-8", Buffer.from(typed)],
    ["UTF-8 with a byte order mark", Buffer.from(`\uFEFF${typed}`)],
    ["UTF-16 of Windows", Buffer.from(`\uFEFF${typed}`, "utf16le")],
    ["big-endian UTF-16", swapped(`\uFEFF${typed}`)],
    ["UTF-16 without a byte order mark", Buffer.from(typed, "utf16le")],
    ["big-endian UTF-16 without a byte order mark", swapped(typed)],
    ["Latin-1", Buffer.from(typed, "latin1")],
  ])("decodes %s", (_name, bytes) => {
    expect(decodeText(bytes)).toMatchObject({ ok: true, text: typed });
  });

  test("decodes the symbols specific to Windows-1252", () => {
    const bytes = Buffer.from("5 \x80 \x96 don\x92t \x84so\x93 \x8akoda na\xefve", "latin1");
    expect(decodeText(bytes)).toEqual({ ok: true, text: "5 € – don’t „so“ Škoda naïve", encoding: "Windows-1252" });
  });

  test("decodes XML in its declared encoding, unless it is valid UTF-8", () => {
    const xml = (encoding: string, name: string) =>
      `<?xml version="1.0" encoding="${encoding}"?>\n<name>${name}</name>`;
    const polish = Buffer.from(xml("ISO-8859-2", "\xb3ad"), "latin1");
    expect(decodeText(polish)).toMatchObject({ text: xml("ISO-8859-2", "ład"), encoding: "ISO-8859-2" });
    expect(decodeText(Buffer.from(xml("ISO-8859-1", "läden")))).toMatchObject({ text: xml("ISO-8859-1", "läden") });
    expect(decodeText(Buffer.from(xml("CP437", "l\x84den"), "latin1"))).toEqual({
      ok: false,
      error: "its declared encoding is CP437, which is not supported; save it as UTF-8",
    });
  });
});

test.each([
  ["a DOS code page", "one\nl\x84den"],
  ["Mac OS Roman", "one\nl\x8aden"],
  ["a Cyrillic code page", "one\n\xcf\xf0\xe8\xe2\xe5\xf2"],
  ["Shift JIS", "one\n\x93\xa6\x89\xce\x95\x83P\x83A"],
  ["UTF-8 and Latin-1 mixed", "one\nl\xc3\xa4den gr\xf6\xdfer"],
])("rejects %s with the line number and a remedy", (_name, text) => {
  const error = "from line 2 on it is neither UTF-8 nor Windows-1252 throughout; save it as UTF-8";
  expect(decodeText(Buffer.from(text, "latin1"))).toEqual({ ok: false, error });
});

test("passes NUL bytes and empty input through unchanged", () => {
  expect(decodeText(Buffer.from("a\0b\0\0c"))).toMatchObject({ ok: true, text: "a\0b\0\0c", encoding: "UTF-8" });
  expect(decodeText(Buffer.alloc(0))).toEqual({ ok: true, text: "", encoding: "UTF-8" });
});

test("converts CRLF and CR line endings to LF", () => {
  expect(withPlainLineEnds("a\r\nb\rc\n\r\nd")).toBe("a\nb\nc\n\nd");
});
