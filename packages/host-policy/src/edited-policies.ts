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

const levelsMax = 4;

/** Policy files that are open in an editor. The editor's text overrides the file on disk, whether saved or not. */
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

  close(file: string): void {
    this.#texts.delete(file);
    this.#known.delete(file);
  }

  /** Checks the whole policy if a `promises.cf` in an enclosing directory includes the file. */
  async check(file: string): Promise<PolicyLoad> {
    const start = entryFileOf(file);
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

  /** Parse results are cached, so only edited files are parsed again. */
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

function entryFileOf(file: string): string | undefined {
  let directory = dirname(file);
  for (let level = 0; level < levelsMax; level++) {
    const start = join(directory, "promises.cf");
    if (start !== file && existsSync(start)) return start;
    directory = dirname(directory);
  }
  return undefined;
}
