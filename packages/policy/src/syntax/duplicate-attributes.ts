import type { Attribute } from "./ast.ts";
import type { ParseContext } from "./parse-context.ts";

export interface AttributeHolder {
  readonly what: "promise" | "body";
  readonly type: string;
}

/**
 * Reports attributes that are repeated in one promise, or under one guard of a body. The last one wins, which can
 * mislead a reader, so it is an error for guests. Attributes inside an `@if` are exempt, since they are meant to
 * override.
 */
export function reportDuplicates(
  context: ParseContext,
  attributes: readonly Attribute[],
  holder: AttributeHolder,
): void {
  if (attributes.length < 2) return;
  const seen = new Map<string, Attribute>();
  for (const attribute of attributes) {
    const name = attribute.name.text;
    const key = attribute.guard === undefined ? name : `${attribute.guard.text}::${name}`;
    const first = seen.get(key);
    seen.set(key, attribute);
    if (first === undefined || isInMacroBranch(first, context) || isInMacroBranch(attribute, context)) continue;
    const related = [{ position: first.position, message: "it first appears here" }];
    const severity = /^(?:guest_)?environment/.test(holder.type) ? "error" : "warning";
    const message = duplicateMessage(attribute, holder);
    context.sink.reportAt("POLICY_DUPLICATE_ATTRIBUTE", attribute.position, name.length, message, {
      related,
      severity,
    });
  }
}

function isInMacroBranch({ position }: Attribute, { source, lexer }: ParseContext): boolean {
  return lexer.isInBranch(source.offsetOf(position));
}

function duplicateMessage(attribute: Attribute, { what }: AttributeHolder): string {
  const place =
    what === "promise"
      ? "this promise"
      : attribute.guard === undefined
        ? "this body"
        : `this body under ${attribute.guard.text}::`;
  return `${attribute.name.text} is already given in ${place}, and the last one wins; remove one of the two`;
}
