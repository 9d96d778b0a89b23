/** The `meta` tags that say something about a guest to its operators. */
import { parseMetaTag } from "./meta-tags.ts";

export const noteTag = "berth_note";
export const protectionTag = "berth_protect";

export interface Annotations {
  readonly labels: readonly string[];
  readonly note: string | undefined;
  readonly isProtected: boolean;
}

/** A label is a tag without a value. */
export function isLabel(tag: string): boolean {
  return /^[\p{L}\p{N}][\p{L}\p{M}\p{N}_.:/-]{0,62}$/u.test(tag);
}

export function annotationsOf(meta: readonly string[]): Annotations {
  const tags = meta.map(parseMetaTag);
  const note = tags.findLast(({ tag }) => tag === noteTag)?.value;
  return {
    labels: [...new Set(meta.filter(isLabel))],
    note: note ? note.replaceAll(/(?:%[\dA-F]{2})+/g, decoded) : undefined,
    // A mistyped value must not end the protection.
    isProtected: tags.some(({ tag, value }) => tag === protectionTag && value !== "no"),
  };
}

/** Policy expands `$(` however it is escaped, and a tag loses the spaces at its ends. */
export function encodeNote(note: string): string {
  return note.toWellFormed().replaceAll(/[%$@\\"\p{C}\p{Zl}\p{Zp}]|^\s|\s$/gu, encodeURIComponent);
}

function decoded(escapes: string): string {
  try {
    return decodeURIComponent(escapes);
  } catch {
    return escapes;
  }
}
