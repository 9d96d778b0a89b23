import type { Bundle, PolicyFile, PolicyPromise, Value } from "../syntax/ast.ts";
import type { FindingList } from "./finding-list.ts";
import { parseTemplate, type Template, wholeListReference } from "./text-template.ts";

/**
 * Reports variables that refer to themselves, directly (`a => "$(a)x"`) or through other variables. No number of passes
 * resolves them, and CFEngine rejects the policy. A self-reference is allowed if another promise gives the variable an
 * initial value. The check covers unqualified names, one bundle at a time.
 */
export function checkSelfReference(files: readonly PolicyFile[], findings: FindingList): void {
  for (const block of files.flatMap((file) => file.blocks)) {
    if (block.kind === "bundle") checkBundle(block, findings);
  }
}

interface Definition {
  readonly promise: PolicyPromise;
  readonly names: ReadonlySet<string>;
}

function checkBundle(bundle: Bundle, findings: FindingList): void {
  const definitions = new Map<string, Definition[]>();
  for (const section of bundle.sections) {
    if (section.promiseType.text !== "vars") continue;
    for (const promise of section.promises) {
      const names = referencedNames(promise);
      const earlier = definitions.get(promise.promiser.text);
      if (earlier === undefined) definitions.set(promise.promiser.text, [{ promise, names }]);
      else earlier.push({ promise, names });
    }
  }
  reportCycles(unresolvable(definitions), findings);
}

/** Returns the variables that cannot be resolved, because each of their definitions refers to another such variable. */
function unresolvable(
  definitions: ReadonlyMap<string, readonly Definition[]>,
): ReadonlyMap<string, readonly Definition[]> {
  const waiting = new Map(definitions);
  const users = new Map<string, { readonly owner: string; readonly open: Set<string> }[]>();
  const resolved: string[] = [];
  for (const [owner, own] of definitions) {
    for (const { names } of own) {
      const unresolved = new Set([...names].filter((name) => definitions.has(name)));
      if (unresolved.size === 0) resolved.push(owner);
      for (const name of unresolved) {
        const known = users.get(name);
        if (known === undefined) users.set(name, [{ owner, open: unresolved }]);
        else known.push({ owner, open: unresolved });
      }
    }
  }
  for (let name = resolved.pop(); name !== undefined; name = resolved.pop()) {
    if (!waiting.delete(name)) continue;
    for (const { owner, open: unresolved } of users.get(name) ?? []) {
      unresolved.delete(name);
      if (unresolved.size === 0) resolved.push(owner);
    }
  }
  return waiting;
}

/** Searches depth-first with an explicit stack, because a chain of variables can be as long as the policy. */
function reportCycles(definitions: ReadonlyMap<string, readonly Definition[]>, findings: FindingList): void {
  const finished = new Set<string>();
  for (const start of definitions.keys()) {
    const path: { name: string; next: Iterator<string> }[] = [];
    const onPath = new Set<string>();
    const enter = (name: string) => {
      path.push({ name, next: referencesOf(name, definitions) });
      onPath.add(name);
    };
    if (!finished.has(start)) enter(start);
    for (let top = path.at(-1); top !== undefined; top = path.at(-1)) {
      const step = top.next.next();
      if (step.done === true) {
        path.pop();
        onPath.delete(top.name);
        finished.add(top.name);
      } else if (onPath.has(step.value)) {
        report(top.name, step.value, definitions, findings);
      } else if (!finished.has(step.value) && definitions.has(step.value)) {
        enter(step.value);
      }
    }
  }
}

function* referencesOf(name: string, definitions: ReadonlyMap<string, readonly Definition[]>): Iterator<string> {
  for (const { names } of definitions.get(name) ?? []) yield* names;
}

function report(
  from: string,
  to: string,
  definitions: ReadonlyMap<string, readonly Definition[]>,
  findings: FindingList,
): void {
  const definition = definitions.get(from)?.find(({ names }) => names.has(to));
  if (definition === undefined) return;
  const message =
    from === to
      ? `the variable ${from} refers to itself and cannot be resolved`
      : `the variable ${from} refers to ${to}, which refers back to ${from}: neither can be resolved`;
  findings.add("POLICY_VARIABLE_CIRCLE", definition.promise.position, message);
}

/** Returns the unqualified, unindexed variable names that the value of a `vars` promise references outside of calls. */
function referencedNames(promise: PolicyPromise): ReadonlySet<string> {
  const names = new Set<string>();
  for (const { name, value } of promise.attributes) {
    if (valueTypes.has(name.text)) collect(value, names);
  }
  return names;
}

const valueTypes: ReadonlySet<string> = new Set(["string", "int", "real", "slist", "ilist", "rlist"]);

function collect(value: Value, names: Set<string>): void {
  if (value.kind === "list") for (const element of value.elements) collect(element, names);
  if (value.kind === "variable") addName(value.name, names);
  if (value.kind === "string") {
    const listName = wholeListReference(value.text);
    if (listName !== undefined) addName(listName, names);
    collectTemplate(parseTemplate(value.text), names);
  }
}

function collectTemplate(template: Template, names: Set<string>): void {
  for (const part of template.parts) {
    if (typeof part === "string") continue;
    collectTemplate(part.name, names);
    addName(part.name.text, names);
  }
}

function addName(name: string, names: Set<string>): void {
  if (/^[a-zA-Z0-9_]+$/.test(name)) names.add(name);
}
