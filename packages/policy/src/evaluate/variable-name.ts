/** `namespace:bundle.name[index][index]`. A name without a bundle belongs to the bundle that uses it. */
export interface VariableName {
  readonly namespace?: string | undefined;
  readonly scope?: string | undefined;
  readonly name: string;
  readonly indices: readonly string[];
}

export const specialScopes: ReadonlySet<string> = new Set(["sys", "const", "this", "def", "match", "mon", "edit"]);

/** Parses a variable name. Never fails: a malformed name is simply not found on lookup. */
export function parseVariableName(text: string): VariableName {
  const bracket = text.indexOf("[");
  const head = bracket < 0 ? text : text.slice(0, bracket);
  const colon = head.indexOf(":");
  const local = head.slice(colon + 1);
  const dot = local.indexOf(".");
  return {
    namespace: colon < 0 ? undefined : head.slice(0, colon),
    scope: dot < 0 ? undefined : local.slice(0, dot),
    name: local.slice(dot + 1),
    indices: bracket < 0 ? [] : indicesOf(text.slice(bracket)),
  };
}

/** Splits `[a][b[c]]` into `a` and `b[c]`. An unclosed index is dropped. */
function indicesOf(text: string): string[] {
  const indices: string[] = [];
  let depth = 0;
  let from = 0;
  for (let at = 0; at < text.length; at += 1) {
    if (text[at] === "[") {
      if (depth === 0) from = at + 1;
      depth += 1;
    } else if (text[at] === "]") {
      depth -= 1;
      if (depth === 0) indices.push(text.slice(from, at));
    }
  }
  return indices;
}

export function isLegalVariableName(text: string): boolean {
  return /^(?:[a-zA-Z0-9_]+:)?(?:[a-zA-Z0-9_]+\.)?[a-zA-Z0-9_]+(?:\[[\s\S]*\])*$/.test(text);
}
