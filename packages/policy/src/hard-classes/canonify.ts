const outsideOfClassNames = /[^a-zA-Z0-9_]/;
const eachOutside = /[^a-zA-Z0-9_]/g;
const outsideOfAscii = /[^ -~]/;
const utf8LeadBytes = [0x80, 0x800, 0x10000] as const;

/** Replaces each UTF-8 byte outside `[a-zA-Z0-9_]` with `_`, so that, as in CFEngine, `é` becomes two underscores. */
export function canonify(text: string): string {
  if (!outsideOfClassNames.test(text)) return text;
  if (!outsideOfAscii.test(text)) return text.replace(eachOutside, "_");
  let result = "";
  for (const character of text) {
    result += outsideOfClassNames.test(character) ? "_".repeat(utf8Length(character)) : character;
  }
  return result;
}

function utf8Length(character: string): number {
  const codePoint = character.codePointAt(0) ?? 0;
  return 1 + utf8LeadBytes.filter((first) => codePoint >= first).length;
}
