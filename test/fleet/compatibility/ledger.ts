import type { AcceptedDifference } from "./accepted-differences.ts";
import { type Difference, differenceText } from "./comparison.ts";

/** Checks the differences between two fleets against the accepted ones. */
export class Ledger {
  readonly #accepted: readonly AcceptedDifference[];
  /** Files and domains that already differ. Each counts only for the command that caused it. */
  #lasting: readonly string[] = [];

  constructor(accepted: readonly AcceptedDifference[]) {
    this.#accepted = accepted;
  }

  /** Returns the differences that are not accepted, and the accepted ones that have not occurred. */
  problems(condition: string, command: string, differences: readonly Difference[]): string[] {
    const found = differences.map(differenceText).filter((text) => !this.#lasting.includes(text));
    const accepted = this.#accepted
      .filter(({ conditions }) => conditions.some((each) => each === condition))
      .flatMap(({ commands }) => commands[command] ?? []);
    const matches = (text: string, entry: string | RegExp) =>
      typeof entry === "string" ? entry === text : entry.test(text);
    return [
      ...found.filter((text) => !accepted.some((entry) => matches(text, entry))),
      ...accepted
        .filter((entry) => !found.some((text) => matches(text, entry)))
        .map((entry) => `accepted, but no longer occurs: ${entry}`),
    ];
  }

  /** Records the final differences of a command. */
  advance(differences: readonly Difference[]): void {
    this.#lasting = differences.filter(({ at }) => /^(files|domains) /.test(at)).map(differenceText);
  }
}
