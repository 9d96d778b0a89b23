import { describe, expect, test } from "vitest";
import { decodeText, withPlainLineEnds } from "../../src/process/decoded-text.ts";

const typed = "# Größe für Zoë\nname: läden\n";
const swapped = (text: string) => Buffer.from(text, "utf16le").swap16();

describe("one text, however it was saved", () => {
  test.each([
    ["UTF-8", Buffer.from(typed)],
    ["UTF-8 with a mark", Buffer.from(`\uFEFF${typed}`)],
    ["UTF-16 of Windows", Buffer.from(`\uFEFF${typed}`, "utf16le")],
    ["UTF-16 with the large byte first", swapped(`\uFEFF${typed}`)],
    ["UTF-16 without a mark", Buffer.from(typed, "utf16le")],
    ["UTF-16 with the large byte first, without a mark", swapped(typed)],
    ["Latin-1", Buffer.from(typed, "latin1")],
  ])("%s is read as typed", (_name, bytes) => {
    expect(decodeText(bytes)).toMatchObject({ ok: true, text: typed });
  });

  test("the signs of Windows-1252 are those that were typed", () => {
    const bytes = Buffer.from("5 \x80 \x96 don\x92t \x84so\x93 \x8akoda na\xefve", "latin1");
    expect(decodeText(bytes)).toEqual({ ok: true, text: "5 € – don’t „so“ Škoda naïve", encoding: "Windows-1252" });
  });

  test("XML is read in the encoding that it declares, unless it is UTF-8 after all", () => {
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
  ["a code page of DOS", "one\nl\x84den"],
  ["an old Mac's", "one\nl\x8aden"],
  ["a Russian one", "one\n\xcf\xf0\xe8\xe2\xe5\xf2"],
  ["a Japanese one", "one\n\x93\xa6\x89\xce\x95\x83P\x83A"],
  ["UTF-8 and Latin-1 mixed", "one\nl\xc3\xa4den gr\xf6\xdfer"],
])("bytes of %s are refused with their line and what helps", (_name, text) => {
  const error = "from line 2 on it is neither UTF-8 nor Windows-1252 throughout; save it as UTF-8";
  expect(decodeText(Buffer.from(text, "latin1"))).toEqual({ ok: false, error });
});

test("bytes that are no text are handed on as they are", () => {
  expect(decodeText(Buffer.from("a\0b\0\0c"))).toMatchObject({ ok: true, text: "a\0b\0\0c", encoding: "UTF-8" });
  expect(decodeText(Buffer.alloc(0))).toEqual({ ok: true, text: "", encoding: "UTF-8" });
});

test("line ends of Windows and of an old Mac are line ends", () => {
  expect(withPlainLineEnds("a\r\nb\rc\n\r\nd")).toBe("a\nb\nc\n\nd");
});
