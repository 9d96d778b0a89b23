/**
 * Fast path for patterns that are a sequence of characters, some of them repeated, such as `\s+`, `\s*:\s*` or
 * `#[^\n]*`. If no repeated element overlaps its neighbors, matching never backtracks. JavaScript's engine then runs in
 * linear time, and much faster than the engine in `pattern.ts`.
 */
import type { PatternNode } from "./pattern-syntax.ts";

interface Unit {
  /** Membership of each ASCII character. `acceptsOthers` applies to all other characters. */
  readonly accepted: readonly boolean[];
  readonly acceptsOthers: boolean;
  readonly min: number;
  readonly max: number;
}

const ascii = Array.from({ length: 128 }, (_, index) => String.fromCharCode(index));
/** Sample letters, spaces and symbols outside ASCII. */
const others = ["\u00a0", "\u00e4", "\u00c4", "\u017f", "\u2028", "\u212a", "\u3000", "\ud83d", "\uffff"];

export interface QuickPattern {
  /** Matches only at `lastIndex`. */
  readonly anchored: RegExp;
  /** Searches forward, for use after {@link QuickPattern.anchored} has failed. */
  readonly unanchored: RegExp;
}

/** @returns `undefined` if the pattern does not qualify for the fast path */
export function quickPattern(source: string, node: PatternNode, ignoreCase: boolean): QuickPattern | undefined {
  if (beyondAscii.test(source)) return undefined;
  const items = node.kind === "sequence" ? node.items : [node];
  if (items.length > unitsMax) return undefined;
  const units: Unit[] = [];
  for (const item of items) {
    const unit = unitOf(item, ignoreCase);
    if (unit === undefined) return undefined;
    units.push(unit);
  }
  if (!units.every((unit, index) => unit.max === 1 || isUnambiguous(units, index))) return undefined;
  const [first] = units;
  // A match that starts inside a run of its first element would also start earlier, so such positions are skipped.
  const edge = first === undefined || first.max === 1 ? "" : `(?<!${setOf(first)})`;
  const sequence = units.map((unit) => setOf(unit) + countOf(unit)).join("");
  return { anchored: new RegExp(sequence, "y"), unanchored: new RegExp(edge + sequence, "g") };
}

const beyondAscii = /[^\0-\x7f]|\\x[89a-fA-F]/;

const unitsMax = 32;

function unitOf(node: PatternNode, ignoreCase: boolean): Unit | undefined {
  const repeat = node.kind === "repeat" ? node : { item: node, min: 1, max: 1, lazy: false };
  const { item, min, max, lazy } = repeat;
  const isCounted = (min === 1 && max === 1) || (min <= 1 && max === Number.POSITIVE_INFINITY);
  if (item.kind !== "character" || lazy || !isCounted) return undefined;
  if (item.only !== undefined && !ignoreCase) {
    const accepted: boolean[] = [];
    accepted[item.only.charCodeAt(0)] = true;
    return { accepted, acceptsOthers: false, min, max };
  }
  const accepts = (character: string) => item.accepts(character, ignoreCase);
  const acceptsOthers = accepts(others[0] ?? "");
  if (others.some((character) => accepts(character) !== acceptsOthers)) return undefined;
  return { accepted: ascii.map(accepts), acceptsOthers, min, max };
}

function isUnambiguous(units: readonly Unit[], index: number): boolean {
  // If the rest of the pattern is optional, it cannot fail and cause backtracking.
  if (units.slice(index + 1).every(({ min }) => min === 0)) return true;
  for (const step of [1, -1]) {
    for (let at = index + step; ; at += step) {
      const [unit, other] = [units[index], units[at]];
      if (unit === undefined || other === undefined) break;
      if (overlaps(unit, other)) return false;
      if (other.min > 0) break;
    }
  }
  return true;
}

function overlaps(one: Unit, other: Unit): boolean {
  if (one.acceptsOthers && other.acceptsOthers) return true;
  return one.accepted.some((accepts, code) => accepts && other.accepted[code] === true);
}

function setOf({ accepted, acceptsOthers }: Unit): string {
  const codes = accepted.flatMap((accepts, code) => (accepts ? [`\\x${code.toString(16).padStart(2, "0")}`] : []));
  return `[${codes.join("")}${acceptsOthers ? "\\x80-\\uffff" : ""}]`;
}

function countOf({ min, max }: Unit): string {
  if (max === 1) return "";
  return min === 0 ? "*" : "+";
}

const plain = String.raw`[A-Za-z0-9_:;,=#@/ \t\n"'<>~%&-]|\\[.+*?()|[\]{}^$/:-]`;
const beginning = new RegExp(String.raw`^(?:${plain})*\.\*$`);

/** Returns the prefix of a pattern that consists of a literal followed by `.*`. */
export function literalPrefix(source: string): string | undefined {
  return beginning.test(source) ? source.slice(0, -2).replace(/\\(.)/g, "$1") : undefined;
}
