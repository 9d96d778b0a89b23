/** Every pass and pre-evaluation repeats each call, so results that depend only on the arguments are cached. */
import type { Argument, FunctionResult } from "../functions/function-types.ts";
import type { FindingList } from "./finding-list.ts";

/** Expensive functions whose result depends only on their string arguments. */
const pureFunctions: ReadonlySet<string> = new Set([
  "regex_replace",
  "regcmp",
  "string_replace",
  "string_split",
  "splitstring",
  "parsejson",
  "parseyaml",
  "hash",
]);

/** Files are treated as constant during an evaluation, unless the policy may run commands. */
const fileReadingFunctions: ReadonlySet<string> = new Set([
  "readfile",
  "readstringlist",
  "data_readstringarray",
  "data_readstringarrayidx",
  "readjson",
  "readyaml",
  "readcsv",
  "readenvfile",
  "readdata",
]);

const entriesMax = 20_000;

export class CallCache {
  readonly #results = new Map<string, FunctionResult>();
  /** Calls whose warnings were muted. Each is repeated once when diagnostics are no longer muted. */
  readonly #unreported = new Set<string>();
  readonly #runsCommands: boolean;

  /** @param runsCommands whether the policy may run commands, which may write files */
  constructor(runsCommands: boolean) {
    this.#runsCommands = runsCommands;
  }

  /** Failures are not cached, so that they are reported. */
  getOrCall(
    name: string,
    args: readonly Argument[],
    findings: FindingList,
    call: () => FunctionResult,
  ): FunctionResult {
    const isCacheable = pureFunctions.has(name) || (!this.#runsCommands && fileReadingFunctions.has(name));
    if (!isCacheable || args.some(({ value }) => value.kind !== "scalar")) return call();
    const key = [name, ...args.map(({ text }) => text)].join("\u0000");
    const known = this.#results.get(key);
    if (known !== undefined && (findings.isMuted || !this.#unreported.delete(key))) return known;
    const { mutedCount } = findings;
    const result = call();
    if (findings.mutedCount > mutedCount) this.#unreported.add(key);
    if (result !== undefined && this.#results.size < entriesMax) this.#results.set(key, result);
    return result;
  }
}
