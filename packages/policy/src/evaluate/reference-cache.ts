/** Caches the variable references in each string. They are needed in every pass and iteration, and never change. */
import { functionTable } from "../functions/function-table.ts";
import type { Call, Value } from "../syntax/ast.ts";
import type { Template } from "./text-template.ts";

export interface ReferenceName {
  readonly name: string;
  /** Whether the name contains no nested reference. */
  readonly plain: boolean;
  /**
   * Whether the promise is deferred while this reference is unresolved. As observed in CFEngine, that applies to nested
   * references such as `$(a[$(b)])`, except inside `ifelse`.
   */
  readonly isAwaited: boolean;
}

export class ReferenceCache {
  readonly #byText = new Map<string, readonly ReferenceName[]>();
  readonly #byValue = new WeakMap<Value, readonly ReferenceName[]>();

  ofText(text: string, template: (text: string) => Template): readonly ReferenceName[] {
    if (!text.includes("$")) return [];
    let names = this.#byText.get(text);
    if (names === undefined) {
      names = [...templateReferences(template(text))];
      this.#byText.set(text, names);
    }
    return names;
  }

  ofValue(value: Value, template: (text: string) => Template): readonly ReferenceName[] {
    if (value.kind === "string") return this.ofText(value.text, template);
    let names = this.#byValue.get(value);
    if (names === undefined) {
      names = this.#inside(value, template);
      this.#byValue.set(value, names);
    }
    return names;
  }

  #inside(value: Value, template: (text: string) => Template): readonly ReferenceName[] {
    switch (value.kind) {
      case "string":
        return this.ofText(value.text, template);
      case "variable":
        return this.ofText(value.sigil === "$" ? value.raw : value.name, template);
      case "list":
        return value.elements.flatMap((element) => this.ofValue(element, template));
      case "call":
        return [
          ...this.ofText(value.name.text, template),
          ...value.args.flatMap((argument, index) => (isLazy(value, index) ? [] : this.ofValue(argument, template))),
        ].map((reference) => (value.name.text === "ifelse" ? { ...reference, isAwaited: false } : reference));
      case "name":
        return [];
    }
  }
}

/** A lazy argument is expanded by the function itself. As observed with `maplist`, it causes no iteration. */
function isLazy(call: Call, index: number): boolean {
  return functionTable.get(call.name.text)?.parameters[index]?.type === "lazy";
}

function* templateReferences(template: Template): Iterable<ReferenceName> {
  for (const part of template.parts) {
    if (typeof part === "string") continue;
    if (!part.name.plain) yield* templateReferences(part.name);
    yield { name: part.name.text, plain: part.name.plain, isAwaited: !part.name.plain };
  }
}
