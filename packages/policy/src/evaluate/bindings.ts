/** A linked list, newest first, so that each iteration costs a small object or two instead of a copy of a map. */
export interface Bindings {
  readonly name: string;
  readonly text: string;
  readonly outer: Bindings | undefined;
}

export function withBinding(outer: Bindings | undefined, name: string, text: string): Bindings {
  return { name, text, outer };
}

export function lookUpBinding(bindings: Bindings | undefined, name: string): string | undefined {
  for (let each = bindings; each !== undefined; each = each.outer) {
    if (each.name === name) return each.text;
  }
  return undefined;
}
