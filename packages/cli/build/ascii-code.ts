/**
 * V8 keeps a script's source for as long as its functions live. It uses one byte per character, but two if any
 * character is outside Latin-1, so a single en dash in a message doubles the memory.
 */

/**
 * Escapes all non-ASCII characters. This preserves the meaning of strings, templates and regular expressions, including
 * those with the `u` flag, which accept an escaped surrogate pair. Only `String.raw` would expose the escapes.
 */
export function asciiCode(code: string): string {
  return code.replace(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
