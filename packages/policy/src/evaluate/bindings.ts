/**
 * A linked list of name-value bindings, newest first. Each iteration adds one or two bindings, which costs a small
 * object each instead of a copy of a whole map per guest.
 */
export interface Bindings {
  readonly name: string;
  readonly text: string;
  readonly outer: Bindings | undefined;
}

/** Prepends a binding, which shadows any older binding of the same name. */
export function withBinding(outer: Bindings | undefined, name: string, text: string): Bindings {
  return { name, text, outer };
}

export function lookUpBinding(bindings: Bindings | undefined, name: string): string | undefined {
  for (let each = bindings; each !== undefined; each = each.outer) {
    if (each.name === name) return each.text;
  }
  return undefined;
}
