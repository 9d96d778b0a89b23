/**
 * Release 0.5.0 also accepted Windows-1252, and UTF-16 without a byte order mark. Pushed policies and secrets keep their
 * bytes, so they are still read by its rules, which must not change. New readers use `decodeText`.
 */
import { isUtf8 } from "node:buffer";
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";
import { type DecodedText, decodeAs, decodeText, markedUtf8, withPlainLineEnds } from "../process/decoded-text.ts";
import { declaredCodePage } from "../process/xml-encoding.ts";

export function decodeStoredText(bytes: Uint8Array): DecodedText {
  const marked = getBOMEncoding(bytes);
  if (marked === null) return withoutMark(bytes);
  if (marked !== "utf-8") return decodeText(bytes);
  const decoded = withoutMark(bytes.subarray(3));
  return decoded.ok ? { ...decoded, encoding: markedUtf8 } : decoded;
}

/**
 * A passphrase must still open what it has encrypted, and a fence device's password must still work after an upgrade.
 * Bytes in an unrecognized encoding are read as UTF-8 and left to the caller's validation.
 */
export function decodeSecret(bytes: Uint8Array): string {
  const decoded = decodeStoredText(bytes);
  const text = withPlainLineEnds(decoded.ok ? decoded.text : Buffer.from(bytes).toString());
  let end = text.length;
  while (text[end - 1] === "\n") end -= 1;
  return text.slice(0, end);
}

function withoutMark(bytes: Uint8Array): DecodedText {
  const encoding = wideEncoding(bytes) ?? (isUtf8(bytes) ? "UTF-8" : declaredCodePage(bytes));
  if (encoding !== undefined) return decodeAs(bytes, encoding);
  const decoded = decodeAs(bytes, "Windows-1252");
  const isPlausible = decoded.ok && !misplaced.test(decoded.text) && !hasForeignRuns(bytes);
  return isPlausible ? decoded : decodeAs(bytes, "UTF-8");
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

/** A symbol where only a letter is plausible indicates another code page (DOS, classic Mac OS or non-Western). */
const misplaced =
  /[\u0080-\u009f]|[ƒˆ˜‰†‡¦][^\0-\x7f]|[^\0-\x7f][ƒˆ˜‰†‡¦]|ƒ\p{L}|\p{L}ƒ|\p{L}[^\p{L}\0-\x7f\xa0°·´’–—…]\p{L}|\p{Ll}[ŠŽŒŸ]\p{Ll}/u;

/** In Western European text, runs of non-ASCII bytes are short and never valid UTF-8. */
function hasForeignRuns(bytes: Uint8Array): boolean {
  const runs =
    Buffer.from(bytes)
      .toString("latin1")
      .match(/[\x80-\xff]+/g) ?? [];
  const long = runs.filter((run) => run.length > 3).length;
  return long * 2 > runs.length || runs.some((run) => isUtf8(Buffer.from(run, "latin1")));
}
