/**
 * A linked list of name-value bindings, newest first. Each iteration adds one or two bindings, which costs a small
 * object each instead of a copy of a whole map per guest.
 */
export interface NamedTexts {
  readonly name: string;
  readonly text: string;
  readonly outer: NamedTexts | undefined;
}

/** Prepends a binding, which shadows any older binding of the same name. */
export function withText(outer: NamedTexts | undefined, name: string, text: string): NamedTexts {
  return { name, text, outer };
}

export function textNamed(texts: NamedTexts | undefined, name: string): string | undefined {
  for (let each = texts; each !== undefined; each = each.outer) {
    if (each.name === name) return each.text;
  }
  return undefined;
}
