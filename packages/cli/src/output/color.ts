/** Color never carries information that the text lacks. */
import { styleText } from "node:util";

export const colorModes = ["auto", "always", "never"] as const;
export type ColorMode = (typeof colorModes)[number];

export interface ColorConditions {
  readonly mode: ColorMode;
  /** Value of `NO_COLOR`; any non-empty string disables color (no-color.org). */
  readonly noColor: string | undefined;
  /** Value of `TERM`; `dumb` disables color. */
  readonly term: string | undefined;
  readonly isTerminal: boolean;
}

export function wantsColor(conditions: ColorConditions): boolean {
  if (conditions.mode !== "auto") return conditions.mode === "always";
  if (conditions.noColor !== undefined && conditions.noColor !== "") return false;
  return conditions.isTerminal && conditions.term !== "dumb";
}

export type Color = "red" | "green" | "yellow" | "cyan" | "bold" | "dim";

export type Painter = (color: Color | undefined, text: string) => string;

export function painter(enabled: boolean): Painter {
  if (!enabled) return (_color, text) => text;
  return (color, text) =>
    color === undefined || text === "" ? text : styleText(color, text, { validateStream: false });
}

const colorByKeyword: Readonly<Record<string, Color>> = {
  running: "green",
  active: "green",
  kept: "green",
  repaired: "cyan",
  done: "cyan",
  planned: "yellow",
  pending: "yellow",
  paused: "yellow",
  skipped: "dim",
  "not-run": "dim",
  failed: "red",
  denied: "red",
  crashed: "red",
  crashing: "red",
  "io-error": "red",
  "storage-lost": "red",
  error: "red",
  warning: "yellow",
  alarm: "red",
  up: "green",
  held: "green",
  leased: "green",
  yes: "green",
  no: "red",
  unknown: "yellow",
  unheard: "yellow",
  incompatible: "red",
  off: "dim",
  isolated: "yellow",
  losing: "yellow",
};

/** Only the first word counts, so a reason in parentheses is ignored. */
export function colorOf(word: string): Color | undefined {
  return colorByKeyword[word.split(" ", 1)[0] ?? ""];
}
