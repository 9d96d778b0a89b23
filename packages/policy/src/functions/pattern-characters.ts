/** The sets of characters that a regular expression can name. */

/** Whether a character is in a set. */
export type CharacterTest = (character: string) => boolean;

/** As observed, a no-break space is none. */
function isBlank(character: string): boolean {
  return character === " " || (character >= "\t" && character <= "\r");
}

/** `\d`, `\W` and their like. */
export const classLetters: Readonly<Record<string, CharacterTest>> = {
  d: (character) => /\d/.test(character),
  D: (character) => /\D/.test(character),
  w: (character) => /\w/.test(character),
  W: (character) => /\W/.test(character),
  s: isBlank,
  S: (character) => !isBlank(character),
};

/** `\n` and its like. */
export const controlLetters: Readonly<Record<string, string>> = {
  n: "\n",
  t: "\t",
  r: "\r",
  f: "\f",
  e: "\x1b",
  a: "\x07",
};

/** `[:alpha:]` and its like. */
export const posixClasses: Readonly<Record<string, CharacterTest>> = {
  alpha: (character) => /[a-zA-Z]/.test(character),
  digit: (character) => /[0-9]/.test(character),
  alnum: (character) => /[a-zA-Z0-9]/.test(character),
  upper: (character) => /[A-Z]/.test(character),
  lower: (character) => /[a-z]/.test(character),
  space: isBlank,
  punct: (character) => /[!-/:-@[-`{-~]/.test(character),
  xdigit: (character) => /[0-9a-fA-F]/.test(character),
  blank: (character) => /[ \t]/.test(character),
};

/** `\Qa.b\E` is `a\.b`. */
export function withoutQuoting(source: string): string {
  return source.replace(
    /\\Q(.*?)(?:\\E|$)|\\./gs,
    (all, quoted?: string) => quoted?.replace(/[^\w\x80-\uffff]/g, "\\$&") ?? all,
  );
}
