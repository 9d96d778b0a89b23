/**
 * Every result in which this code may differ from the latest release. Only the correction of a wrong result belongs
 * here, and it also needs a note in CHANGELOG.md. An entry that does not occur fails, so a release empties the table.
 */
import type { Condition } from "./steps.ts";

export interface AcceptedDifference {
  readonly wasWrong: string;
  readonly conditions: readonly Condition[];
  /** For a step's command, its differences as a failure prints them. */
  readonly commands: Readonly<Record<string, readonly (string | RegExp)[]>>;
}

export const acceptedDifferences: readonly AcceptedDifference[] = [
  {
    wasWrong: "With default settings, a failover did not wait for evidence that the last writes had ended.",
    conditions: ["running"],
    commands: { "check /run/site/promises.cf": [/^json\.items: .*"DISK_NO_FENCE".* -> \[\]$/] },
  },
  {
    wasWrong: "A new guest was given the disk name of a deleted one, and so was refused.",
    conditions: ["running"],
    commands: { "new $g $small --pool tank --push --dry-run": ["exit: 6 -> 0"] },
  },
];
