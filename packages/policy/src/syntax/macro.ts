/**
 * As in CFEngine, `@if`, `@else` and `@endif` start at column 1, are resolved by the lexer and leave no syntax node.
 */

/** The CFEngine version that Berth is tested against, and that `@if minimum_version(...)` compares with. */
export const languageVersion = [3, 21, 0] as const;

/** Features that Berth lacks, such as curl, are omitted so that policy takes the `@else` branch. */
export const languageFeatures: ReadonlySet<string> = new Set([
  "xml",
  "yaml",
  "tls_1_0",
  "tls_1_1",
  "tls_1_2",
  "tls_1_3",
  "def_json_preparse",
  "host_specific_data_load",
  "copyfrom_restrict_keys",
]);

export type Macro =
  | { readonly kind: "if"; readonly holds: boolean; readonly length: number }
  | { readonly kind: "else" | "endif"; readonly length: number }
  | { readonly kind: "malformed"; readonly length: number };

type Version = readonly number[];

/** Each test receives the sign (-1, 0, 1) of comparing `languageVersion` with each version argument. */
const versionTests: Readonly<
  Record<string, { readonly versions: number; holds(first: number, second: number): boolean }>
> = {
  minimum_version: { versions: 1, holds: (first) => first >= 0 },
  maximum_version: { versions: 1, holds: (first) => first <= 0 },
  at_version: { versions: 1, holds: (first) => first === 0 },
  after_version: { versions: 1, holds: (first) => first > 0 },
  before_version: { versions: 1, holds: (first) => first < 0 },
  between_versions: { versions: 2, holds: (first, second) => first >= 0 && second <= 0 },
};

export const macroConditions: readonly string[] = [...Object.keys(versionTests), "feature"];

const conditionPattern = /^@if ([a-z_]{1,32})\(([^()\n]{0,128})\)/;

/** `line` starts at the `@`. Returns `undefined` if that starts no macro, as in `@(list)`. */
export function readMacro(line: string): Macro | undefined {
  if (/^@else(?![a-zA-Z0-9_])/.test(line)) return { kind: "else", length: "@else".length };
  if (/^@endif(?![a-zA-Z0-9_])/.test(line)) return { kind: "endif", length: "@endif".length };
  if (!/^@if(?![a-zA-Z0-9_])/.test(line)) return undefined;
  const match = conditionPattern.exec(line);
  const holds = match === null ? undefined : conditionHolds(match[1] ?? "", match[2] ?? "");
  if (match === null || holds === undefined) return { kind: "malformed", length: line.trimEnd().length };
  return { kind: "if", holds, length: match[0].length };
}

function conditionHolds(name: string, argument: string): boolean | undefined {
  if (name === "feature") return /^[a-zA-Z0-9_]+$/.test(argument) ? languageFeatures.has(argument) : undefined;
  const test = Object.hasOwn(versionTests, name) ? versionTests[name] : undefined;
  if (test === undefined) return undefined;
  const versions = argument.split(/, ?/).map(readVersion);
  if (versions.length !== test.versions || versions.includes(undefined)) return undefined;
  return test.holds(compareLanguageWith(versions[0] ?? []), compareLanguageWith(versions[1] ?? []));
}

function readVersion(text: string): Version | undefined {
  return /^\d{1,9}(\.\d{1,9}){0,2}$/.test(text) ? text.split(".").map(Number) : undefined;
}

/** Compares only the components that the macro gives, so 3.21.7 equals 3.21. */
function compareLanguageWith(version: Version): number {
  for (const [index, part] of version.entries()) {
    const difference = (languageVersion[index] ?? 0) - part;
    if (difference !== 0) return Math.sign(difference);
  }
  return 0;
}
