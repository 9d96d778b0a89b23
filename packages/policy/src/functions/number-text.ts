/**
 * CFEngine's number syntax: integers with the suffixes k, m, g (powers of 1000) or K, M, G (powers of 1024), `inf`, and
 * reals. Any other trailing text makes a number invalid.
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

export interface PolicyInteger {
  /** `Infinity` for `inf`. */
  readonly value: number;
  readonly suffix: string;
}

export function parseInteger(text: string): PolicyInteger | undefined {
  const trimmed = text.trim();
  if (trimmed === "inf") return { value: Number.POSITIVE_INFINITY, suffix: "" };
  const match = /^([-+]?\d{1,18})([kmgKMG]?)$/.exec(trimmed);
  if (match === null) return undefined;
  const suffix = match[2] ?? "";
  return { value: Number(match[1]) * (multipliers[suffix] ?? 1), suffix };
}

/** For use outside guest promises. As in cf-agent, one unknown trailing character is ignored, and `%` negates. */
export function parseLenientInteger(text: string): number | undefined {
  const strict = parseInteger(text)?.value;
  const match = strict === undefined ? /^\s*([-+]?\d{1,18})(.)$/su.exec(text) : null;
  if (match === null) return strict;
  return match[2] === "%" ? -Number(match[1]) : Number(match[1]);
}

export function parseReal(text: string): number | undefined {
  const match = /^\s*([-+]?(?:\d{1,300}(?:\.\d{0,300})?|\.\d{1,300})(?:[eE][-+]?\d{1,18})?)([kmgKMG]?)\s*$/.exec(text);
  const value = match === null ? Number.NaN : Number(match[1]) * (multipliers[match[2] ?? ""] ?? 1);
  return Number.isFinite(value) ? value : undefined;
}

/** Formats a real with six decimals, as CFEngine does. */
export function printReal(value: number): string {
  return Math.abs(value) < 1e21 ? fixedText(value, 6) : String(value);
}

/** Like `toFixed`, but rounds half to even, as C does. */
export function fixedText(value: number, digits: number): string {
  const text = value.toFixed(digits);
  if (digits > 70 || !Number.isFinite(value) || text.includes("e")) return text;
  const exact = value.toFixed(digits + 30);
  const isHalfway = /^50*$/.test(exact.slice(-30));
  if (!isHalfway) return text;
  const lower = exact.slice(0, -30).replace(/\.$/, "");
  return /[02468]$/.test(lower) ? lower : text;
}

/** Prints no exponent. Values above 2^53 are inexact; CFEngine's own limit is of a similar magnitude. */
export function printInteger(value: number): string {
  return Number.isSafeInteger(value) ? String(value) : BigInt(Math.trunc(value)).toString();
}
