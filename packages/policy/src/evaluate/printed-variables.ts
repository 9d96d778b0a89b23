import { type PolicyValue, printValue } from "./policy-value.ts";

/** Formats lazily, because few callers need the values and a large policy has megabytes of them. */
export class PrintedVariables implements ReadonlyMap<string, string> {
  readonly #values: ReadonlyMap<string, PolicyValue>;

  constructor(values: Iterable<[string, PolicyValue]>) {
    this.#values = new Map(values);
  }

  get size(): number {
    return this.#values.size;
  }

  get(name: string): string | undefined {
    const value = this.#values.get(name);
    return value === undefined ? undefined : printValue(value);
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  keys(): MapIterator<string> {
    return this.#values.keys();
  }

  values(): MapIterator<string> {
    return this.#printed().values();
  }

  entries(): MapIterator<[string, string]> {
    return this.#printed().entries();
  }

  [Symbol.iterator](): MapIterator<[string, string]> {
    return this.entries();
  }

  forEach(visit: (text: string, name: string, all: ReadonlyMap<string, string>) => void): void {
    for (const [name, text] of this) visit(text, name, this);
  }

  #printed(): Map<string, string> {
    return new Map([...this.#values].map(([name, value]) => [name, printValue(value)]));
  }
}
