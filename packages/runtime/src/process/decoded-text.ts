import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";

export type DecodedText =
  | { readonly ok: true; readonly text: string; readonly encoding: string }
  | { readonly ok: false; readonly error: string };

/** Reported as a separate `encoding`, because some consumers reject the byte order mark. */
export const markedUtf8 = "UTF-8 with a byte order mark";

/** Decodes UTF-8, or what a byte order mark states. Nothing is guessed, because a wrong guess can rename a guest. */
export function decodeText(bytes: Uint8Array): DecodedText {
  const marked = getBOMEncoding(bytes)?.toUpperCase();
  const decoded = decodeAs(bytes, marked ?? "UTF-8");
  if (!decoded.ok) return decoded;
  // ASCII in these encodings decodes without an error, but with NULs between its characters.
  if (decoded.text.slice(0, 2).includes("\0"))
    return refused("it starts with a NUL byte, like UTF-32 or UTF-16 without a byte order mark");
  return marked === "UTF-8" ? { ...decoded, encoding: markedUtf8 } : decoded;
}

export function decodeAs(bytes: Uint8Array, encoding: string): DecodedText {
  try {
    return { ok: true, text: new TextDecoder(encoding, { fatal: true }).decode(bytes), encoding };
  } catch (error) {
    if (error instanceof RangeError) return refused(`its declared encoding ${encoding} is not supported`);
    const [valid = ""] = new TextDecoder(encoding).decode(bytes).split("\uFFFD", 1);
    return refused(`line ${valid.split("\n").length} is not valid ${encoding}`);
  }
}

function refused(cause: string): DecodedText {
  return { ok: false, error: `${cause}; save it as UTF-8` };
}

export function withPlainLineEnds(text: string): string {
  return text.replace(/\r\n?/g, "\n");
}
