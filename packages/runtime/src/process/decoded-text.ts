/**
 * Decodes user-supplied files: UTF-8 or UTF-16 with or without a byte order mark, Windows-1252, or the encoding of an
 * XML declaration. Ambiguous bytes are rejected with their line, never turned into replacement characters.
 */
import { isUtf8 } from "node:buffer";

export type DecodedText =
  | { readonly ok: true; readonly text: string; readonly encoding: string }
  | { readonly ok: false; readonly error: string };

/** Reported as a separate `encoding`, because some consumers reject the byte order mark. */
const markedUtf8 = "UTF-8 with a byte order mark";

/** Longest first: UTF-32's byte order mark begins like UTF-16's. */
const byteOrderMarks: readonly { readonly bytes: readonly number[]; readonly encoding: string }[] = [
  { bytes: [0xff, 0xfe, 0, 0], encoding: "UTF-32" },
  { bytes: [0, 0, 0xfe, 0xff], encoding: "UTF-32" },
  { bytes: [0xef, 0xbb, 0xbf], encoding: markedUtf8 },
  { bytes: [0xff, 0xfe], encoding: "UTF-16LE" },
  { bytes: [0xfe, 0xff], encoding: "UTF-16BE" },
];

export function decodeText(bytes: Uint8Array): DecodedText {
  const mark = byteOrderMarks.find((each) => each.bytes.every((byte, index) => bytes[index] === byte));
  if (mark === undefined) return withoutMark(bytes);
  const rest = bytes.subarray(mark.bytes.length);
  return mark.encoding === markedUtf8
    ? ({ ...withoutMark(rest), encoding: markedUtf8 } as DecodedText)
    : decodedAs(rest, mark.encoding);
}

export function withPlainLineEnds(text: string): string {
  return text.includes("\r") ? text.replace(/\r\n?/g, "\n") : text;
}

/** Bytes in an unrecognized encoding are read as UTF-8 and left to the caller's validation. */
export function decodeSecret(bytes: Uint8Array): string {
  const decoded = decodeText(bytes);
  const text = withPlainLineEnds(decoded.ok ? decoded.text : utf8(bytes));
  let end = text.length;
  while (text[end - 1] === "\n") end -= 1;
  return text.slice(0, end);
}

function withoutMark(bytes: Uint8Array): DecodedText {
  const wide = wideEncoding(bytes);
  if (wide !== undefined) return decodedAs(bytes, wide);
  if (isUtf8(bytes)) return { ok: true, text: utf8(bytes), encoding: "UTF-8" };
  const declared = declaredEncoding(bytes);
  if (declared !== undefined && !/^utf-?(8|16)/i.test(declared)) return decodedAs(bytes, declared);
  return decodedAsWindows(bytes);
}

function utf8(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("utf8");
}

/** Detects UTF-16 without a byte order mark: mostly ASCII text has many zeros, all at even or all at odd offsets. */
function wideEncoding(bytes: Uint8Array): string | undefined {
  const start = bytes.subarray(0, 512);
  if (bytes.length % 2 !== 0 || !start.includes(0)) return undefined;
  const zeros = [0, 0];
  for (const [at, byte] of start.entries()) if (byte === 0) zeros[at % 2] = (zeros[at % 2] ?? 0) + 1;
  const [even = 0, odd = 0] = zeros;
  if (Math.min(even, odd) > 0 || Math.max(even, odd) * 8 < start.length) return undefined;
  return odd > 0 ? "UTF-16LE" : "UTF-16BE";
}

function declaredEncoding(bytes: Uint8Array): string | undefined {
  const start = Buffer.from(bytes.subarray(0, 256)).toString("latin1");
  return /^\s*<\?xml\s[^>]*?\bencoding\s*=\s*["']([^"']+)["']/.exec(start)?.[1];
}

function decodedAs(bytes: Uint8Array, encoding: string): DecodedText {
  try {
    return { ok: true, text: new TextDecoder(encoding, { fatal: true }).decode(bytes), encoding };
  } catch (error) {
    const why =
      error instanceof RangeError ? "which is not supported" : "but contains bytes that are invalid in that encoding";
    return { ok: false, error: `its declared encoding is ${encoding}, ${why}; save it as UTF-8` };
  }
}

/** The characters for bytes 0x80 to 0x9f in Windows-1252. All other bytes match Latin-1. */
const windows1252Symbols = "€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ";

/** A symbol where only a letter is plausible indicates another code page (DOS, classic Mac OS or non-Western). */
const misplaced =
  /[\u0080-\u009f]|[ƒˆ˜‰†‡¦][^\0-\x7f]|[^\0-\x7f][ƒˆ˜‰†‡¦]|ƒ\p{L}|\p{L}ƒ|\p{L}[^\p{L}\0-\x7f\xa0°·´’–—…]\p{L}|\p{Ll}[ŠŽŒŸ]\p{Ll}/u;

function decodedAsWindows(bytes: Uint8Array): DecodedText {
  const plain = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
  const text = plain.replace(/[\x80-\x9f]/g, (symbol) => windows1252Symbols[symbol.charCodeAt(0) - 0x80] ?? symbol);
  const at = hasForeignRuns(plain) ? plain.search(/[\x80-\xff]/) : text.search(misplaced);
  if (at < 0) return { ok: true, text, encoding: "Windows-1252" };
  const line = plain.slice(0, at).split("\n").length;
  return { ok: false, error: `from line ${line} on it is neither UTF-8 nor Windows-1252 throughout; save it as UTF-8` };
}

/** In Western European text, runs of non-ASCII bytes are short and never valid UTF-8. */
function hasForeignRuns(plain: string): boolean {
  const runs = plain.match(/[\x80-\xff]+/g) ?? [];
  const long = runs.filter((run) => run.length > 3).length;
  return long * 2 > runs.length || runs.some((run) => isUtf8(Buffer.from(run, "latin1")));
}
