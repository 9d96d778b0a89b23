/**
 * Character classes of the lexer. As in CFEngine, everything above 0x7f counts as a letter. The functions are for cold
 * paths. The lexer's inner loops index {@link wordTable} directly, because a short-lived command runs mostly before the
 * JIT can inline them.
 */
const wordBit = 1;
const guardBit = 2;
const blankBit = 4;

const classes = buildClasses();

function buildClasses(): Uint8Array {
  const table = new Uint8Array(128);
  const add = (characters: string, bits: number): void => {
    for (let index = 0; index < characters.length; index++) {
      const code = characters.charCodeAt(index);
      table[code] = (table[code] ?? 0) | bits;
    }
  };
  add("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_", wordBit | guardBit);
  add(".|&!():\t ", guardBit);
  add(" \t\r\n", blankBit);
  return table;
}

/** 1 for each UTF-16 code unit allowed in a word. The NaN from reading past the end of a string yields `undefined`. */
export const wordTable = buildWordTable();

export const blankTable = classes.map((bits) => ((bits & blankBit) === 0 ? 0 : 1));

function buildWordTable(): Uint8Array {
  const table = new Uint8Array(0x10000).fill(1);
  for (let code = 0; code < 128; code++) table[code] = ((classes[code] ?? 0) & wordBit) === 0 ? 0 : 1;
  return table;
}

/** `[a-zA-Z0-9_]` and everything above 0x7f. False for NaN, which is what reading past the end gives. */
export function isWordCode(code: number): boolean {
  return code < 128 ? ((classes[code] ?? 0) & wordBit) !== 0 : code >= 128;
}

/** Whether the character is allowed in an unquoted guard: word characters, `.|&!():`, spaces and tabs. */
export function isGuardCode(code: number): boolean {
  return code < 128 ? ((classes[code] ?? 0) & guardBit) !== 0 : code >= 128;
}

export function isBlankCode(code: number): boolean {
  return code < 128 && ((classes[code] ?? 0) & blankBit) !== 0;
}

/** Unicode spaces, as pasted from web pages and word processors. CFEngine treats them as letters. */
export const unicodeSpaces = /[\u00a0\u1680\u2000-\u200b\u202f\u205f\u3000\ufeff]/;
