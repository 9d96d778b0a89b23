import { isUtf8 } from "node:buffer";

/** Returns the code page in an XML declaration. Valid UTF-8 has none, because editors leave the declaration as it was. */
export function declaredCodePage(bytes: Uint8Array): string | undefined {
  const start = Buffer.from(bytes.subarray(0, 256)).toString("latin1");
  const declared = /^\s*<\?xml\s[^>]*?\bencoding\s*=\s*["'](?!utf-?(?:8|16))([^"']+)["']/i.exec(start)?.[1];
  return declared === undefined || isUtf8(bytes) ? undefined : declared;
}
