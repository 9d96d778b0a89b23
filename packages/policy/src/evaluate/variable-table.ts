import { jsonAt } from "./json-value.ts";
import { fromJson, type PolicyValue } from "./policy-value.ts";
import { specialScopes, type VariableName } from "./variable-name.ts";

const clockVariables = new Set(["date", "cdate", "systime", "sysday", "uptime"].map((name) => `default:sys.${name}`));

/** A classic array has one value per index path. Further indices select from an element that is a data container. */
export class VariableTable {
  readonly #scopes = new Map<string, Map<string, Variable>>();
  #readsClock = false;

  /** Whether a variable that holds the time was read. */
  get readsClock(): boolean {
    return this.#readsClock;
  }

  /** Looks up a name as used in `scope`, a qualified bundle such as `default:main`. */
  find(name: VariableName, scope: string): PolicyValue | undefined {
    const variable = this.#scopes.get(qualifiedScope(name, scope))?.get(name.name);
    if (variable === undefined) return undefined;
    this.#readsClock ||= clockVariables.has(variable.name);
    return name.indices.length === 0 ? variable.value : elementOf(variable, name.indices);
  }

  /** @param tags the `meta` tags of the variable or element. @default none */
  set(name: VariableName, scope: string, value: PolicyValue, tags: readonly string[] = []): void {
    const qualified = qualifiedScope(name, scope);
    const variables = this.#scopes.get(qualified) ?? new Map<string, Variable>();
    this.#scopes.set(qualified, variables);
    const found = variables.get(name.name);
    const variable: Variable = found ?? {
      name: `${qualified}.${name.name}`,
      value: undefined,
      tags: [],
      elements: new Map(),
    };
    if (found === undefined) variables.set(name.name, variable);
    if (name.indices.length === 0) {
      variable.value = value;
      variable.tags = tags;
    } else variable.elements.set(pathKey(name.indices), { indices: name.indices, value, tags });
  }

  tagsOf(name: VariableName, scope: string): readonly string[] | undefined {
    const variable = this.#scopes.get(qualifiedScope(name, scope))?.get(name.name);
    if (name.indices.length > 0) return variable?.elements.get(pathKey(name.indices))?.tags;
    return variable?.value === undefined ? undefined : variable.tags;
  }

  /** Removes all array elements of a bundle, since they do not persist between calls. */
  clearArrays(scope: string): void {
    for (const variable of this.#scopes.get(scope)?.values() ?? []) variable.elements.clear();
  }

  remove(name: string, scope: string): void {
    this.#scopes.get(scope)?.delete(name);
  }

  elements(name: VariableName, scope: string): ArrayElement[] {
    const variable = this.#scopes.get(qualifiedScope(name, scope))?.get(name.name);
    if (variable === undefined) return [];
    const depth = name.indices.length;
    return [...variable.elements.values()]
      .filter(({ indices }) => indices.length > depth && name.indices.every((index, at) => indices[at] === index))
      .map(({ indices, value }) => ({ indices: indices.slice(depth), value }));
  }

  *all(): Iterable<[string, PolicyValue]> {
    this.#readsClock = true;
    for (const variables of this.#scopes.values()) {
      for (const variable of variables.values()) {
        if (variable.value !== undefined) yield [variable.name, variable.value];
        for (const [path, element] of variable.elements) yield [variable.name + path, element.value];
      }
    }
  }

  /** A hot path: CFEngine's standard library defines thousands of variables and lists them repeatedly. */
  names(): string[] {
    const names: string[] = [];
    for (const variables of this.#scopes.values()) {
      for (const { name, value, elements } of variables.values()) {
        if (value !== undefined) names.push(name);
        if (elements.size > 0) for (const path of elements.keys()) names.push(name + path);
      }
    }
    return names;
  }
}

export interface ArrayElement {
  readonly indices: readonly string[];
  readonly value: PolicyValue;
}

interface Variable {
  /** Fully qualified name, `namespace:bundle.name`. */
  readonly name: string;
  value: PolicyValue | undefined;
  tags: readonly string[];
  readonly elements: Map<string, ArrayElement & { readonly tags: readonly string[] }>;
}

export function qualifiedScope(name: VariableName, scope: string): string {
  if (name.scope === undefined) return scope;
  if (name.namespace !== undefined) return `${name.namespace}:${name.scope}`;
  if (specialScopes.has(name.scope)) return `default:${name.scope}`;
  return `${scope.slice(0, scope.indexOf(":"))}:${name.scope}`;
}

function elementOf(variable: Variable, indices: readonly string[]): PolicyValue | undefined {
  const exact = variable.elements.get(pathKey(indices));
  if (exact !== undefined) return exact.value;
  for (let length = indices.length - 1; length >= 0; length -= 1) {
    const holder = length === 0 ? variable.value : variable.elements.get(pathKey(indices.slice(0, length)))?.value;
    if (holder?.kind !== "data") continue;
    const found = jsonAt(holder.json, indices.slice(length));
    if (found !== undefined) return fromJson(found);
  }
  return undefined;
}

function pathKey(indices: readonly string[]): string {
  return indices.map((index) => `[${index}]`).join("");
}
