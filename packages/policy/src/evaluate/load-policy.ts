import type { Diagnostic, SourcePosition } from "@berth/model";
import type { Body, Bundle, PolicyFile } from "../syntax/ast.ts";
import type { parsePolicy } from "../syntax/parse-policy.ts";
import { isControlSet } from "./control-context.ts";
import { evaluationLimits } from "./evaluation-budget.ts";
import type { EvaluationState } from "./evaluation-state.ts";
import { hasVariableInputs, inputBodies, inputsOf, type PolicyInput } from "./policy-inputs.ts";
import { absolutePath, joined, normalized } from "./policy-path.ts";
import { readPolicyFile } from "./policy-world.ts";
import { requiredBundles } from "./required-bundles.ts";

/**
 * The entry file and all files that it includes through `inputs` in `body common control` or `body file control`.
 * Relative paths are always resolved against the directory of the entry file. Each file is pre-evaluated when it is
 * read, and its inputs are loaded depth-first. An input with an unresolved variable is retried at the end.
 */
export interface LoadedPolicy {
  readonly files: readonly PolicyFile[];
  /** File contents by path, for rendering diagnostics. */
  readonly sources: ReadonlyMap<string, string>;
  readonly diagnostics: readonly Diagnostic[];
}

/**
 * Prefix of the files that `berth import` and `berth new` generate. A `promises.cf` with this prefix implicitly
 * includes all sibling files that have it too.
 */
export const generatedHeading = "# Written by berth ";

export function loadPolicy(
  state: EvaluationState,
  entry: { readonly file: string; readonly text: string; readonly parse: typeof parsePolicy },
  preEvaluateBundles: (bundles: readonly Bundle[]) => void,
): LoadedPolicy {
  const loader = new PolicyLoader(state, entry.parse, preEvaluateBundles);
  loader.add(entry.file, entry.text, true);
  if (/(?:^|\/)promises\.cf$/.test(entry.file) && entry.text.startsWith(generatedHeading)) loader.addGenerated();
  for (let grew = true; grew; ) {
    const needed = loader.neededBundles();
    if (needed.length > 0) preEvaluateBundles(needed);
    grew = loader.addInputs();
  }
  loader.reportUnloadedInputs();
  return loader;
}

function commonFirst(left: Body, right: Body): number {
  return Number(right.bodyType.text === "common") - Number(left.bodyType.text === "common");
}

class PolicyLoader implements LoadedPolicy {
  readonly files: PolicyFile[] = [];
  readonly sources = new Map<string, string>();
  readonly diagnostics: Diagnostic[] = [];
  readonly #seenPaths = new Set<string>();
  /** Control bodies whose inputs are constant and already loaded, and so need no second check. */
  readonly #settled = new Set<Body>();
  readonly #missing: { readonly input: PolicyInput; readonly message: string }[] = [];
  readonly #parse: typeof parsePolicy;
  readonly #state: EvaluationState;
  readonly #preEvaluate: (bundles: readonly Bundle[]) => void;

  constructor(state: EvaluationState, parse: typeof parsePolicy, preEvaluate: (bundles: readonly Bundle[]) => void) {
    this.#parse = parse;
    this.#preEvaluate = preEvaluate;
    this.#state = state;
  }

  add(file: string, text: string, isEntry: boolean): void {
    const parsed = this.#parse(text, file);
    this.files.push(parsed.ast);
    this.sources.set(file, text);
    this.#seenPaths.add(this.#identity(file));
    this.diagnostics.push(...parsed.diagnostics);
    this.#state.addFile(parsed.ast, isEntry);
    const bundles = parsed.ast.blocks.filter((block) => block.kind === "bundle");
    this.#preEvaluate(bundles.filter(({ name }) => isEntry || name.text !== "__main__"));
    this.addInputs([parsed.ast]);
  }

  addGenerated(): void {
    const { world, places } = this.#state;
    const names = world.folderNames?.(this.#identity(places.entryDirectory)) ?? [];
    for (const name of names.filter((each) => /^[^.].*\.cf$/.test(each)).sort()) {
      const file = readPolicyFile(world, joined(places.entryDirectory, name));
      // An unreadable file may hold guests, so it is reported like any other input.
      if (file.ok && !file.text.startsWith(generatedHeading)) continue;
      this.#addInput({
        path: name,
        unknown: false,
        position: { file: this.files[0]?.position.file ?? "", line: 1, column: 1 },
      });
    }
  }

  neededBundles(): readonly Bundle[] {
    const unresolved = inputBodies(this.files).filter(
      (body) => !this.#settled.has(body) && [...inputsOf(body, this.#state)].some(({ unknown }) => unknown),
    );
    return unresolved.length === 0 ? [] : requiredBundles(unresolved, [...this.#state.bundles.values()]);
  }

  addInputs(files: readonly PolicyFile[] = this.files): boolean {
    let grew = false;
    for (const body of inputBodies(files)
      .filter((each) => !this.#settled.has(each))
      .sort(commonFirst)) {
      if (!hasVariableInputs(body)) this.#settled.add(body);
      for (const input of inputsOf(body, this.#state)) grew = this.#addInput(input) || grew;
    }
    return grew;
  }

  /** Must run last, because a later file may define the variable or set `ignore_missing_inputs`. */
  reportUnloadedInputs(): void {
    for (const { path, position } of inputBodies(this.files)
      .filter((body) => !this.#settled.has(body))
      .flatMap((body) => [...inputsOf(body, this.#state)])
      .filter(({ unknown }) => unknown)) {
      const message = `the input ${path} contains an undefined variable and is skipped`;
      this.diagnostics.push({ severity: "warning", code: "POLICY_INPUT_UNKNOWN", message, position });
    }
    if (this.#missing.length === 0 || isControlSet("ignore_missing_inputs", this.files, this.#state)) return;
    for (const { input, message } of this.#missing) this.#fail(input.position, message);
  }

  #addInput(input: PolicyInput): boolean {
    if (input.unknown) return false;
    const path = joined(this.#state.places.entryDirectory, input.path);
    if (this.#seenPaths.has(this.#identity(path))) return false;
    this.#seenPaths.add(this.#identity(path));
    if (this.files.length >= evaluationLimits.files) {
      this.#fail(input.position, `a policy may have ${evaluationLimits.files} files; this one is not read`);
      return false;
    }
    const file = readPolicyFile(this.#state.world, path);
    if (file.ok) this.add(path, file.text, false);
    else this.#missing.push({ input, message: `cannot read the input ${path}: ${file.error}` });
    return file.ok;
  }

  #identity(path: string): string {
    return normalized(absolutePath(path, this.#state.places));
  }

  #fail(position: SourcePosition, message: string): void {
    this.diagnostics.push({ severity: "error", code: "POLICY_INPUT_UNREADABLE", message, position });
  }
}
