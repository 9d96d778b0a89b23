/**
 * Loads augments: JSON files that define variables and classes before any policy is read. They are `def.json` next to
 * the policy, and `data/host_specific.json` in the work directory.
 */
import type { Diagnostic, SourcePosition } from "@berth/model";
import { type AugmentsKind, defineClasses, defineVariables } from "./augments-content.ts";
import { expandOutside } from "./control-context.ts";
import type { EvaluationState } from "./evaluation-state.ts";
import { isJsonArray, isJsonObject, type JsonObject, jsonScalarText, parseJson } from "./json-value.ts";
import { joined } from "./policy-path.ts";

export interface LoadedAugments {
  readonly sources: ReadonlyMap<string, string>;
  readonly diagnostics: readonly Diagnostic[];
}

/** Limit on augments files, which can include each other. */
const filesMax = 100;

export function loadAugments(state: EvaluationState): LoadedAugments {
  const loader = new AugmentsLoader(state);
  const { entryDirectory } = state.places;
  const preferred = joined(entryDirectory, "def_preferred.json");
  const hasPreferred = state.world.fileStatus(preferred) !== undefined;
  loader.read(`${state.facts.workDir}/data/host_specific.json`, "host", undefined);
  loader.read(hasPreferred ? preferred : joined(entryDirectory, "def.json"), "augments", undefined);
  return loader;
}

class AugmentsLoader implements LoadedAugments {
  readonly sources = new Map<string, string>();
  readonly diagnostics: Diagnostic[] = [];
  readonly #seen = new Set<string>();
  readonly #state: EvaluationState;

  constructor(state: EvaluationState) {
    this.#state = state;
  }

  /** CFEngine ignores a broken augments file, but guests that depend on it would go missing. */
  get #severity(): "error" | "warning" {
    return this.#state.mayBePart ? "warning" : "error";
  }

  /** @param includedAt position of the reference from another augments file; undefined if the file is optional */
  read(path: string, kind: AugmentsKind, includedAt: SourcePosition | undefined): void {
    if (this.#seen.has(path) || this.#seen.size >= filesMax) return;
    this.#seen.add(path);
    const file = this.#state.world.readFile(path);
    if (!file.ok) {
      const exists = this.#state.world.fileStatus(path)?.kind === "file";
      const position = includedAt ?? { file: path, line: 1, column: 1 };
      if (exists) this.#report(this.#severity, position, `${path} cannot be read: ${file.error}`);
      else if (includedAt !== undefined) this.#report("warning", position, `the augments file ${path} does not exist`);
      return;
    }
    // Hosts compare their `sources`, so host-specific data must not be among them.
    if (kind !== "host") this.sources.set(path, file.text);
    const parsed = parseJson(file.text);
    if (parsed.ok && isJsonObject(parsed.value)) this.#define(parsed.value, path, kind);
    else {
      const reason = parsed.ok ? "the file must hold one JSON object, { ... }" : parsed.error;
      this.#report(this.#severity, positionOf(file.text, path, parsed.ok ? 0 : (parsed.index ?? 0)), reason);
    }
  }

  #define(content: JsonObject, path: string, kind: AugmentsKind): void {
    const position = { file: path, line: 1, column: 1 };
    const report = (message: string) => this.#report("warning", position, message);
    defineVariables(content, kind, this.#state, report);
    defineClasses(content, kind, this.#state, report);
    const further = kind === "augments" ? content.get("augments") : undefined;
    for (const each of further !== undefined && isJsonArray(further) ? further : []) {
      const name = jsonScalarText(each);
      if (name !== undefined) this.read(expandOutside(name, this.#state), kind, position);
    }
  }

  #report(severity: "error" | "warning", position: SourcePosition, message: string): void {
    this.diagnostics.push({ severity, code: "POLICY_AUGMENTS", message, position });
  }
}

function positionOf(text: string, file: string, index: number): SourcePosition {
  const before = text.slice(0, index).split("\n");
  return { file, line: before.length, column: (before.at(-1)?.length ?? 0) + 1 };
}
