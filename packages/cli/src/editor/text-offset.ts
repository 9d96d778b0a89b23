/** Lines and columns of an editor, both from 0, to offsets in a text and back. */

/** A place as the Language Server Protocol writes it. */
export interface EditorPosition {
  readonly line: number;
  readonly character: number;
}

/** The offset of a position; of the nearest one that the text has. */
export function offsetAt(text: string, { line, character }: EditorPosition): number {
  let start = 0;
  for (let passed = 0; passed < line; passed++) {
    const end = text.indexOf("\n", start);
    if (end === -1) return text.length;
    start = end + 1;
  }
  const end = text.indexOf("\n", start);
  return Math.min(start + character, end === -1 ? text.length : end);
}

export function positionAt(text: string, offset: number): EditorPosition {
  const before = text.slice(0, offset);
  const newline = before.lastIndexOf("\n");
  return { line: before.split("\n").length - 1, character: offset - newline - 1 };
}
