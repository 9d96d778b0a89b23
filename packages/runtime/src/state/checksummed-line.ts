/** A line is a CRC-32 in eight hexadecimal digits, a space and the text. This detects corruption, not tampering. */
import { crc32 } from "node:zlib";

/** `context`, such as the record's key, is covered by the checksum but not written. */
export function checksummedLine(text: string, context = ""): string {
  return `${checksumOf(text, context)} ${text}`;
}

/** Returns the line's text, or undefined if the checksum does not match the text and context. */
export function readChecksummedLine(line: string, context = ""): string | undefined {
  const text = line.slice(9);
  return line[8] === " " && line.slice(0, 8) === checksumOf(text, context) ? text : undefined;
}

function checksumOf(text: string, context: string): string {
  return crc32(`${context}\0${text}`).toString(16).padStart(8, "0");
}
