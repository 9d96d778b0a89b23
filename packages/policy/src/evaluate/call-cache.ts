/**
 * Every pass evaluates every call anew, and so do the looks at variables before anything runs. What depends on the arguments alone
 * need not be worked out again, and a command must not run again.
 */
import type { Argument, FunctionResult } from "../functions/function-types.ts";
import type { FindingList } from "./finding-list.ts";

/** Functions whose result follows from the texts of their arguments, and which take time. */
const lasting: ReadonlySet<string> = new Set([
  "regex_replace",
  "regcmp",
  "string_replace",
  "string_split",
  "splitstring",
  "parsejson",
  "parseyaml",
  "hash",
]);

/** Functions that read files, which nothing changes while a policy is evaluated, unless it runs commands. */
const reading: ReadonlySet<string> = new Set([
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

/** Results that are kept at most; beyond them calls are simply made again. */
const keptMax = 20_000;

/** The results of one evaluation. */
export class CallCache {
  readonly #results = new Map<string, FunctionResult>();
  /** Calls whose warnings were muted: they are made once more when findings count. */
  readonly #unreported = new Set<string>();
  readonly #runsCommands: boolean;

  /** @param runsCommands whether the policy may run commands, which may write files */
  constructor(runsCommands: boolean) {
    this.#runsCommands = runsCommands;
  }

  /** The result of an earlier call with these arguments, or that of `call`. A failed call is made again, so that it is reported. */
  remembered(
    name: string,
    args: readonly Argument[],
    findings: FindingList,
    call: () => FunctionResult,
  ): FunctionResult {
    const isLasting = lasting.has(name) || (!this.#runsCommands && reading.has(name));
    if (!isLasting || args.some(({ value }) => value.kind !== "scalar")) return call();
    const key = [name, ...args.map(({ text }) => text)].join("\u0000");
    const known = this.#results.get(key);
    if (known !== undefined && (findings.isMuted || !this.#unreported.delete(key))) return known;
    const { mutedCount } = findings;
    const result = call();
    if (findings.mutedCount > mutedCount) this.#unreported.add(key);
    if (result !== undefined && this.#results.size < keptMax) this.#results.set(key, result);
    return result;
  }
}
