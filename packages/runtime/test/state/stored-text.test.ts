import { expect, test } from "vitest";
import { decodeSecret, decodeStoredText } from "../../src/state/stored-text.ts";

const bytesOf = (text: string) => Buffer.from(text, "latin1");

test("decodes the symbols specific to Windows-1252", () => {
  const decoded = decodeStoredText(bytesOf("5 \x80 \x96 don\x92t \x84so\x93 \x8akoda na\xefve"));
  expect(decoded).toEqual({ ok: true, text: "5 € – don’t „so“ Škoda naïve", encoding: "Windows-1252" });
});

test("decodes XML in its declared code page", () => {
  const head = '<?xml version="1.0" encoding="ISO-8859-2"?>';
  expect(decodeStoredText(bytesOf(`${head}\xb3ad`))).toMatchObject({ text: `${head}ład` });
});

test.each([
  ["a DOS code page", "one\nl\x84den"],
  ["Mac OS Roman", "one\nl\x8aden"],
  ["a Cyrillic code page", "one\n\xcf\xf0\xe8\xe2\xe5\xf2"],
  ["Shift JIS", "one\n\x93\xa6\x89\xce\x95\x83P\x83A"],
  ["UTF-8 mixed with Windows-1252", "one\nl\xc3\xa4den gr\xf6\xdfer"],
])("refuses %s with the line and a remedy", (_name, text) => {
  expect(decodeStoredText(bytesOf(text))).toEqual({ ok: false, error: "line 2 is not valid UTF-8; save it as UTF-8" });
});

test.each(["latin1", "utf16le", "utf8"] as const)("a password in %s keeps its letters", (encoding) => {
  expect(decodeSecret(Buffer.from("grüße\r\n", encoding))).toBe("grüße");
});
