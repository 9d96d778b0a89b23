/** CFEngine measures strings in UTF-8 bytes. Where it would split a character, these functions omit the character. */

export function utf8Length(text: string): number {
  let length = 0;
  for (const character of text) length += bytesOf(character);
  return length;
}

export function utf8Prefix(text: string, bytes: number): string {
  if (text.length * 3 <= bytes) return text;
  let left = bytes;
  let end = 0;
  for (const character of text) {
    left -= bytesOf(character);
    if (left < 0) break;
    end += character.length;
  }
  return text.slice(0, end);
}

export function utf8Suffix(text: string, bytes: number): string {
  const tooMany = utf8Length(text) - bytes;
  if (tooMany <= 0) return text;
  let passed = 0;
  let start = 0;
  for (const character of text) {
    if (passed >= tooMany) break;
    passed += bytesOf(character);
    start += character.length;
  }
  return text.slice(start);
}

function bytesOf(character: string): number {
  const code = character.codePointAt(0) ?? 0;
  return code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x1_0000 ? 3 : 4;
}
