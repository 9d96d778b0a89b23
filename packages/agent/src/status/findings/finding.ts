/** What a rule of the table of findings reads, and what it says. */
import type { FindingItem, GuestItem, StatusItem } from "../items/status-items.ts";

/** The fleet as one host sees it: everything that health is judged by. */
export interface FindingInput {
  readonly status: Omit<StatusItem, "findings">;
  readonly guests: readonly GuestItem[];
}

/** What a rule found; what it leaves out is as its row has it. */
export interface FindingResult
  extends Partial<Pick<FindingItem, "title" | "level" | "what_to_do" | "command" | "on" | "guests">> {
  /** One sentence for all of it, without a full stop. */
  readonly headline: string;
  /** A line for each thing. */
  readonly lines: readonly string[];
  /** Told, although nothing has to be looked at. */
  readonly isQuiet?: boolean;
}

/** One row of the table. */
export interface FindingRule {
  readonly level: FindingItem["level"];
  readonly title: string;
  /** Whole sentences. */
  readonly whatToDo: string;
  /** When an operator is to be woken or told: once for the whole fleet, or for each host that finds it. Absent where none is. */
  readonly alert?: { readonly of: "fleet" | "host"; readonly after: string };
  /** Undefined where all is well. */
  readonly find: (look: FindingInput) => FindingResult | undefined;
}

/** More lines of one kind than these are counted. */
const linesMax = 20;

/** @returns the first lines, and how many more there are */
export function atMost(lines: readonly string[]): readonly string[] {
  if (lines.length <= linesMax) return lines;
  return [...lines.slice(0, linesMax), `and ${lines.length - linesMax} more`];
}

/** `3 voters`, `1 voter`. */
export function plural(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** `h1, h2 and h3`; of many the first ones and how many more. */
export function listed(names: readonly string[], most = 4): string {
  const shown = names.length > most + 1 ? [...names.slice(0, most), `${names.length - most} more`] : names;
  return shown.length < 2 ? (shown[0] ?? "") : `${shown.slice(0, -1).join(", ")} and ${shown.at(-1)}`;
}

/** The word that fits the number of names. */
export function verb(names: readonly unknown[], one: string, several: string): string {
  return names.length === 1 ? one : several;
}

/** A remark in brackets, where there is one. */
export function remark(text: string): string {
  return text === "" ? "" : ` (${text})`;
}
