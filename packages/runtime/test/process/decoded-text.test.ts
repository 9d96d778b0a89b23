import { expect, test } from "vitest";
import { decodeText, withPlainLineEnds } from "../../src/process/decoded-text.ts";

const typed = "name: web1\n# Größe für Zoë\n";
const utf16 = (text: string) => Buffer.from(text, "utf16le");

test.each([
  ["UTF-8", Buffer.from(typed)],
  ["UTF-8 with a byte order mark", Buffer.from(`\uFEFF${typed}`)],
  ["UTF-16LE", utf16(`\uFEFF${typed}`)],
  ["UTF-16BE", utf16(`\uFEFF${typed}`).swap16()],
])("decodes %s", (encoding, bytes) => {
  expect(decodeText(bytes)).toEqual({ ok: true, text: typed, encoding });
});

test.each([
  ["Windows-1252", Buffer.from(typed, "latin1"), "line 2 is not valid UTF-8"],
  ["UTF-8 mixed with Windows-1252", Buffer.from("l\xc3\xa4den\n\ngr\xf6\xdfer", "latin1"), "line 3 is not valid UTF-8"],
  ["UTF-16 without a byte order mark", utf16("name: web1"), "UTF-16 without a byte order mark"],
  ["big-endian UTF-16 without one", utf16("name: web1").swap16(), "UTF-16 without a byte order mark"],
  ["UTF-32", utf16("\uFEFF\0n\0a\0m\0e\0"), "UTF-32"],
  ["UTF-16 that is cut off", utf16(`\uFEFF${typed}`).subarray(0, -1), "line 2 is not valid UTF-16LE"],
])("refuses %s with the cause and a remedy", (_name, bytes, cause) => {
  expect(decodeText(bytes)).toEqual({ ok: false, error: expect.stringMatching(`${cause}.*; save it as UTF-8$`) });
});

test.each(["", "one\0two\0"])("passes %j through unchanged", (text) => {
  expect(decodeText(Buffer.from(text))).toEqual({ ok: true, text, encoding: "UTF-8" });
});

test("converts CRLF and CR line endings to LF", () => {
  expect(withPlainLineEnds("a\r\nb\rc\n\r\nd")).toBe("a\nb\nc\n\nd");
});
