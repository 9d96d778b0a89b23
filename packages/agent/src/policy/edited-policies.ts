import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import {
  type DefinedName,
  definedNames,
  definitionsAt,
  type Meaning,
  meaningAt,
  type PolicyFile,
  type PolicyKnowledge,
  type PolicyPlace,
  parsePolicy,
  placeAt,
  type Suggestion,
  suggestionsAt,
} from "@berth/policy";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { loadPolicy } from "./policy-load.ts";
import type { PolicyLoad } from "./policy-load-types.ts";

/** How many folders above a file the policy may start. */
const levelsMax = 4;

/** Policy files while they are written: an editor's text counts in place of the file's, saved or not. */
export class EditedPolicies {
  readonly #config: BerthConfig;
  readonly #texts = new Map<string, string>();
  readonly #known = new Map<string, PolicyKnowledge>();
  readonly #parsed = new Map<string, { readonly text: string; readonly ast: PolicyFile }>();

  constructor(config: BerthConfig) {
    this.#config = config;
  }

  edit(file: string, text: string): void {
    this.#texts.set(file, text);
  }

  /** From now on the file on disk counts. */
  close(file: string): void {
    this.#texts.delete(file);
    this.#known.delete(file);
  }

  /** The findings of `berth check`, of the whole policy where the file belongs to one that starts in a `promises.cf` above it. */
  async check(file: string): Promise<PolicyLoad> {
    const start = startOf(file);
    const whole = start === undefined ? undefined : await this.#load(start);
    const load = whole?.sources.has(file) === true ? whole : await this.#load(file);
    this.#known.set(file, { names: this.#namesIn(load.sources), variables: load.variables });
    return load;
  }

  async suggestionsAt(file: string, offset: number): Promise<readonly Suggestion[]> {
    return suggestionsAt(this.#place(file, offset), await this.#knowledge(file));
  }

  async meaningAt(file: string, offset: number): Promise<(Meaning & { readonly place: PolicyPlace }) | undefined> {
    const place = this.#place(file, offset);
    const meaning = meaningAt(place, await this.#knowledge(file));
    return meaning === undefined ? undefined : { ...meaning, place };
  }

  async definitionsAt(file: string, offset: number): Promise<readonly DefinedName[]> {
    return definitionsAt(this.#place(file, offset), await this.#knowledge(file));
  }

  #place(file: string, offset: number): PolicyPlace {
    return placeAt(this.#texts.get(file) ?? "", offset);
  }

  async #knowledge(file: string): Promise<PolicyKnowledge> {
    if (!this.#known.has(file)) await this.check(file);
    return this.#known.get(file) ?? { names: [], variables: new Map() };
  }

  #load(file: string): Promise<PolicyLoad> {
    return loadPolicy({ files: [file], config: this.#config, mayBePart: true, openTexts: this.#texts });
  }

  /** A text that was looked at before is not read again: a library stays while one file of it is written. */
  #namesIn(sources: ReadonlyMap<string, string>): readonly DefinedName[] {
    const files = [...sources]
      .filter(([file]) => !file.endsWith(".json"))
      .map(([file, text]) => {
        const earlier = this.#parsed.get(file);
        if (earlier?.text === text) return earlier.ast;
        const { ast } = parsePolicy(text, file);
        this.#parsed.set(file, { text, ast });
        return ast;
      });
    return definedNames(files);
  }
}

function startOf(file: string): string | undefined {
  let directory = dirname(file);
  for (let level = 0; level < levelsMax; level++) {
    const start = join(directory, "promises.cf");
    if (start !== file && existsSync(start)) return start;
    directory = dirname(directory);
  }
  return undefined;
}
