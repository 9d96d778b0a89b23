/** Validates a string against an attribute's rule. Values with variables are validated after expansion. */
import { parseInteger, parseLenientInteger, parseReal } from "../functions/number-text.ts";
import { closestWord } from "../syntax/closest-word.ts";
import type { TextRule } from "./attribute-type.ts";

export interface TextProblem {
  readonly code: "POLICY_UNKNOWN_OPTION" | "POLICY_TYPE_MISMATCH" | "POLICY_OUT_OF_RANGE";
  /** Continues a sentence that starts with the attribute's name: `must be ...`. */
  readonly message: string;
  readonly hint?: string;
}

export function textProblem(rule: TextRule, text: string): TextProblem | undefined {
  const shown = JSON.stringify(text.length > shownMax ? `${text.slice(0, shownMax)}...` : text);
  switch (rule.kind) {
    case "class":
      return undefined;
    case "words": {
      if (rule.words.includes(text)) return undefined;
      const hint = closestWord(text, rule.words);
      const message = `must be one of ${rule.words.join(", ")}, not ${shown}`;
      return { code: "POLICY_UNKNOWN_OPTION", message, ...(hint === undefined ? {} : { hint }) };
    }
    case "pattern":
      if (rule.pattern.test(text)) return undefined;
      return { code: "POLICY_OUT_OF_RANGE", message: `must be ${rule.wanted}, not ${shown}` };
    case "int":
    case "real":
      return numberProblem(rule, text, shown);
    case "range":
      return rangeProblem(rule, text, shown);
  }
}

const shownMax = 60;

type NumberRule = Extract<TextRule, { readonly min: number }>;

function numberProblem(rule: NumberRule, text: string, shown: string): TextProblem | undefined {
  const number = rule.kind === "real" ? parseReal(text) : parseLenientInteger(text);
  const wanted = rule.kind === "real" ? "a number" : "a whole number";
  if (number === undefined) return { code: "POLICY_TYPE_MISMATCH", message: `must be ${wanted}, not ${shown}` };
  return fits(rule, number) ? undefined : outOfRange(rule, shown);
}

/** `inf` is accepted regardless of the upper bound. */
function fits({ min, max }: NumberRule, number: number): boolean {
  return number >= min && (number <= max || number === Number.POSITIVE_INFINITY);
}

function outOfRange({ min, max }: NumberRule, shown: string): TextProblem {
  const wanted = max === Number.POSITIVE_INFINITY ? `at least ${min}` : `from ${min} to ${max}`;
  return { code: "POLICY_OUT_OF_RANGE", message: `must be ${wanted}, not ${shown}` };
}

function rangeProblem(rule: NumberRule, text: string, shown: string): TextProblem | undefined {
  const ends = text.split(",").map((end) => parseInteger(end)?.value);
  if (ends.length !== 2 || ends.includes(undefined)) {
    return { code: "POLICY_TYPE_MISMATCH", message: `must be two whole numbers such as "1,5", not ${shown}` };
  }
  return ends.every((end) => fits(rule, end ?? rule.min)) ? undefined : outOfRange(rule, shown);
}
