/**
 * Augments: JSON beside the policy (`def.json`) or for one host (`data/host_specific.json` in the work folder) that gives
 * variables and classes before any policy is read. A policy then only says what is the same everywhere.
 */
import type { Diagnostic, SourcePosition } from "@berth/model";
import { type AugmentsKind, defineClasses, defineVariables } from "./augments-content.ts";
import { expandOutside } from "./control-context.ts";
import type { EvaluationState } from "./evaluation-state.ts";
import { isJsonArray, isJsonObject, type JsonObject, jsonScalarText, parseJson } from "./json-value.ts";
import { joined } from "./policy-path.ts";

/** What was read, for showing diagnostics, and what is wrong with it. */
export interface LoadedAugments {
  readonly sources: ReadonlyMap<string, string>;
  readonly diagnostics: readonly Diagnostic[];
}

/** Files that name further files end here. */
const filesMax = 100;

/** Reads the augments of a policy and defines what they say. What is there for this host alone wins. */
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

  /** CFEngine goes on without them; guests that they decide on would be missing. */
  get #severity(): "error" | "warning" {
    return this.#state.mayBePart ? "warning" : "error";
  }

  /** @param asked where another file names this one; without it the file need not be there */
  read(path: string, kind: AugmentsKind, asked: SourcePosition | undefined): void {
    if (this.#seen.has(path) || this.#seen.size >= filesMax) return;
    this.#seen.add(path);
    const file = this.#state.world.readFile(path);
    if (!file.ok) {
      const isThere = this.#state.world.fileStatus(path)?.kind === "file";
      const position = asked ?? { file: path, line: 1, column: 1 };
      if (isThere) this.#tell(this.#severity, position, `${path} cannot be read: ${file.error}`);
      else if (asked !== undefined) this.#tell("warning", position, `the augments file ${path} does not exist`);
      return;
    }
    // The sources are what hosts compare; what one host alone has is no part of the policy.
    if (kind !== "host") this.sources.set(path, file.text);
    const parsed = parseJson(file.text);
    if (parsed.ok && isJsonObject(parsed.value)) this.#define(parsed.value, path, kind);
    else {
      const reason = parsed.ok ? "the file must hold one JSON object, { ... }" : parsed.error;
      this.#tell(this.#severity, positionOf(file.text, path, parsed.ok ? 0 : (parsed.index ?? 0)), reason);
    }
  }

  #define(content: JsonObject, path: string, kind: AugmentsKind): void {
    const position = { file: path, line: 1, column: 1 };
    const tell = (message: string) => this.#tell("warning", position, message);
    defineVariables(content, kind, this.#state, tell);
    defineClasses(content, kind, this.#state, tell);
    const further = kind === "augments" ? content.get("augments") : undefined;
    for (const each of further !== undefined && isJsonArray(further) ? further : []) {
      const name = jsonScalarText(each);
      if (name !== undefined) this.read(expandOutside(name, this.#state), kind, position);
    }
  }

  #tell(severity: "error" | "warning", position: SourcePosition, message: string): void {
    this.diagnostics.push({ severity, code: "POLICY_AUGMENTS", message, position });
  }
}

function positionOf(text: string, file: string, index: number): SourcePosition {
  const before = text.slice(0, index).split("\n");
  return { file, line: before.length, column: (before.at(-1)?.length ?? 0) + 1 };
}
