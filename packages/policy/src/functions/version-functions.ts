import { type FunctionFamily, parameter, textAt } from "./function-types.ts";

/** Must match `$(sys.cf_version)`. */
const emulatedVersion = [3, 21, 0];

export const versionFunctions = {
  cf_version_minimum: versionPredicate((order) => order >= 0),
  cf_version_maximum: versionPredicate((order) => order <= 0),
  cf_version_at: versionPredicate((order) => order === 0),
  cf_version_after: versionPredicate((order) => order > 0),
  cf_version_before: versionPredicate((order) => order < 0),
  cf_version_between: {
    parameters: [parameter("lowest version"), parameter("highest version")],
    returns: "class",
    apply: (args) => orderOf(textAt(args, 0)) >= 0 && orderOf(textAt(args, 1)) <= 0,
  },
} satisfies FunctionFamily;

function versionPredicate(holds: (order: number) => boolean): FunctionFamily[string] {
  return { parameters: [parameter("version")], returns: "class", apply: (args) => holds(orderOf(textAt(args, 0))) };
}

/** Positive if the emulated version is later. Only the given components are compared, so 3.21.0 equals 3.21. */
function orderOf(version: string): number {
  for (const [index, part] of version.split(".").entries()) {
    const difference = (emulatedVersion[index] ?? 0) - Number.parseInt(part, 10);
    if (difference !== 0) return Number.isNaN(difference) ? -1 : difference;
  }
  return 0;
}
