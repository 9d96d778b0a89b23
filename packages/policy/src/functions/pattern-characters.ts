export type CharacterTest = (character: string) => boolean;

/** As observed in CFEngine, a no-break space is not whitespace. */
function isWhitespace(character: string): boolean {
  return character === " " || (character >= "\t" && character <= "\r");
}

export const classLetters: Readonly<Record<string, CharacterTest>> = {
  d: (character) => /\d/.test(character),
  D: (character) => /\D/.test(character),
  w: (character) => /\w/.test(character),
  W: (character) => /\W/.test(character),
  s: isWhitespace,
  S: (character) => !isWhitespace(character),
};

export const controlLetters: Readonly<Record<string, string>> = {
  n: "\n",
  t: "\t",
  r: "\r",
  f: "\f",
  e: "\x1b",
  a: "\x07",
};

export const posixClasses: Readonly<Record<string, CharacterTest>> = {
  alpha: (character) => /[a-zA-Z]/.test(character),
  digit: (character) => /[0-9]/.test(character),
  alnum: (character) => /[a-zA-Z0-9]/.test(character),
  upper: (character) => /[A-Z]/.test(character),
  lower: (character) => /[a-z]/.test(character),
  space: isWhitespace,
  punct: (character) => /[!-/:-@[-`{-~]/.test(character),
  xdigit: (character) => /[0-9a-fA-F]/.test(character),
  blank: (character) => /[ \t]/.test(character),
};

/** Rewrites quoted sections as escapes, so that `\Qa.b\E` becomes `a\.b`. */
export function withoutQuoting(source: string): string {
  return source.replace(
    /\\Q(.*?)(?:\\E|$)|\\./gs,
    (all, quoted?: string) => quoted?.replace(/[^\w\x80-\uffff]/g, "\\$&") ?? all,
  );
}
