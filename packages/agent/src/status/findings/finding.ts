import type { FindingItem, GuestItem, StatusItem } from "../items/status-items.ts";

export interface FindingInput {
  readonly status: Omit<StatusItem, "findings">;
  readonly guests: readonly GuestItem[];
}

/** The result of a rule that found something. Omitted fields default to those of the {@link FindingRule}. */
export interface FindingResult
  extends Partial<Pick<FindingItem, "title" | "level" | "what_to_do" | "command" | "on" | "guests">> {
  /** A one-sentence summary, without a final period. */
  readonly headline: string;
  readonly lines: readonly string[];
  /** Set if the finding is shown but needs no attention. */
  readonly isQuiet?: boolean;
}

export interface FindingRule {
  readonly level: FindingItem["level"];
  readonly title: string;
  /** The remedy, in full sentences. */
  readonly whatToDo: string;
  /** Whether the alert fires once for the fleet or per reporting host, and after how long. Absent for no alert. */
  readonly alert?: { readonly of: "fleet" | "host"; readonly after: string };
  readonly find: (input: FindingInput) => FindingResult | undefined;
}

/** Counts connections, because a witness renews no lease, and the count of renewals lags behind a partition. */
export function reachesQuorum({ lease, hosts }: FindingInput["status"]): boolean {
  const lost = hosts.filter(({ name, state }) => state !== "up" && lease.voters?.includes(name));
  return lease.voters_total - lost.length >= lease.voters_needed;
}

const linesMax = 20;

export function atMost(lines: readonly string[]): readonly string[] {
  if (lines.length <= linesMax) return lines;
  return [...lines.slice(0, linesMax), `and ${lines.length - linesMax} more`];
}

/** Formats names as `h1, h2 and h3`. A long list ends with the number of omitted names. */
export function listed(names: readonly string[], limit = 4): string {
  const shown = names.length > limit + 1 ? [...names.slice(0, limit), `${names.length - limit} more`] : names;
  return shown.length < 2 ? (shown[0] ?? "") : `${shown.slice(0, -1).join(", ")} and ${shown.at(-1)}`;
}

export function verb(names: readonly unknown[], one: string, several: string): string {
  return names.length === 1 ? one : several;
}

export function remark(text: string): string {
  return text === "" ? "" : ` (${text})`;
}
