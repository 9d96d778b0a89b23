/**
 * Numbers as CFEngine writes them: whole numbers with suffixes k m g (powers of 1000) and K M G (powers of 1024), `inf`,
 * and reals. Everything else, trailing letters included, is not a number.
 */

const multipliers: Readonly<Record<string, number>> = {
  "": 1,
  k: 1000,
  m: 1000 ** 2,
  g: 1000 ** 3,
  K: 1024,
  M: 1024 ** 2,
  G: 1024 ** 3,
};

/** A whole number as written and as it counts. */
export interface PolicyInteger {
  /** `Infinity` for `inf`. */
  readonly value: number;
  /** The suffix as written, or empty. */
  readonly suffix: string;
}

/** Reads `12`, `-3`, `2k`, `512M`, `inf`; `undefined` where the text is none of these. */
export function parseInteger(text: string): PolicyInteger | undefined {
  const trimmed = text.trim();
  if (trimmed === "inf") return { value: Number.POSITIVE_INFINITY, suffix: "" };
  const match = /^([-+]?\d{1,18})([kmgKMG]?)$/.exec(trimmed);
  if (match === null) return undefined;
  const suffix = match[2] ?? "";
  return { value: Number(match[1]) * (multipliers[suffix] ?? 1), suffix };
}

/**
 * The same as cf-agent reads it outside of promises of guests: one letter or sign that is no suffix is passed over, and `%` turns the number's sign.
 * `undefined` where it refuses the text too.
 */
export function parseLenientInteger(text: string): number | undefined {
  const strict = parseInteger(text)?.value;
  const match = strict === undefined ? /^\s*([-+]?\d{1,18})(.)$/su.exec(text) : null;
  if (match === null) return strict;
  return match[2] === "%" ? -Number(match[1]) : Number(match[1]);
}

/** Reads `1.5`, `-2`, `1e3`, `2k`; `undefined` where the text is no number. */
export function parseReal(text: string): number | undefined {
  const match = /^\s*([-+]?(?:\d{1,300}(?:\.\d{0,300})?|\.\d{1,300})(?:[eE][-+]?\d{1,18})?)([kmgKMG]?)\s*$/.exec(text);
  const value = match === null ? Number.NaN : Number(match[1]) * (multipliers[match[2] ?? ""] ?? 1);
  return Number.isFinite(value) ? value : undefined;
}

/** A real as CFEngine prints it: six digits after the point. */
export function printReal(value: number): string {
  return Math.abs(value) < 1e21 ? fixedText(value, 6) : String(value);
}

/** A number with so many digits after the point, rounded as C does: what lies exactly between two goes to the even one. */
export function fixedText(value: number, digits: number): string {
  const text = value.toFixed(digits);
  if (digits > 70 || !Number.isFinite(value) || text.includes("e")) return text;
  const exact = value.toFixed(digits + 30);
  const isBetween = /^50*$/.test(exact.slice(-30));
  if (!isBetween) return text;
  const lower = exact.slice(0, -30).replace(/\.$/, "");
  return /[02468]$/.test(lower) ? lower : text;
}

/** Whole numbers beyond 2^53 have no exact value here; CFEngine's own limit is of the same order. */
export function printInteger(value: number): string {
  return Number.isSafeInteger(value) ? String(value) : BigInt(Math.trunc(value)).toString();
}
