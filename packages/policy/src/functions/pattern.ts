/**
 * A small backtracking engine for the Perl-compatible regular expressions of policy. JavaScript's engine has no time
 * limit, so `(a+)+$` on thirty letters would hang the agent. Here every match has a step budget, and fails as "too
 * costly" if it exceeds it.
 *
 * Supported: literals, `.` (including newlines), `[...]` with ranges, negation and \d \w \s, `^` and `$` (multiline),
 * `\b`, `\A`, `\z`, capturing, named, atomic and non-capturing groups, alternation, greedy, lazy and possessive `* + ?
 * {n,m}`, lookahead and lookbehind, backreferences, and a leading `(?i)`. The parser rejects everything else.
 */
import { type PatternNode, type PatternParse, parsePattern } from "./pattern-syntax.ts";
import { literalPrefix, type QuickPattern, quickPattern } from "./quick-pattern.ts";

/** Result of a search. `groups[0]` is the whole match. */
export type PatternMatch =
  | {
      readonly kind: "match";
      readonly start: number;
      readonly end: number;
      readonly groups: readonly (string | undefined)[];
    }
  | { readonly kind: "no-match" }
  | { readonly kind: "too-costly" };

export interface Pattern {
  readonly groupNames: readonly (string | undefined)[];
  find(text: string, from?: number): PatternMatch;
  /** Tests only the leftmost match, as CFEngine does. `a|ab` therefore does not match `ab`. */
  matchesWhole(text: string): boolean | "too-costly";
}

export type PatternResult =
  | { readonly ok: true; readonly pattern: Pattern }
  | { readonly ok: false; readonly error: string };

/** Step limit for one match, which amounts to about 10 ms. */
const stepsMax = 300_000;
/** Limit on nested continuations, to prevent a stack overflow. */
const depthMax = 1_000;

/** Never throws. `spend` receives the number of steps after each match, so that the caller can limit their total. */
export function compilePattern(source: string, spend: (steps: number) => void = () => {}): PatternResult {
  const { parsed, quick } = readPattern(source);
  if (!parsed.ok) return parsed;
  const find = (text: string, from = 0, last = text.length): PatternMatch => {
    if (quick !== undefined) return findQuickly(quick, text, from, last);
    const machine: Machine = { text, ignoreCase: parsed.ignoreCase, starts: [], ends: [], steps: stepsMax, depth: 0 };
    const match = findFrom(machine, parsed.node, parsed.groups, from, last);
    spend(stepsMax - machine.steps);
    return match;
  };
  const start = parsed.ignoreCase ? "" : literalStart(parsed.node);
  const beginning = literalPrefix(source);
  return {
    ok: true,
    pattern: {
      groupNames: parsed.groupNames,
      find: (text, from) => find(text, from),
      matchesWhole(text) {
        if (!text.startsWith(start)) return false;
        if (beginning !== undefined) return true;
        // Only a match at offset 0 can cover the whole string.
        const match = find(text, 0, 0);
        if (match.kind === "too-costly") return "too-costly";
        return match.kind === "match" && match.start === 0 && match.end === text.length;
      },
    },
  };
}

interface ReadPattern {
  readonly parsed: PatternParse;
  readonly quick: QuickPattern | undefined;
}

/** Cache of parsed patterns, since every pass and iteration uses the same ones. */
const parseCache = new Map<string, ReadPattern>();
const parseCacheMax = 500;

function readPattern(source: string): ReadPattern {
  const known = parseCache.get(source);
  if (known !== undefined) return known;
  const parsed = parsePattern(source);
  const read = { parsed, quick: parsed.ok ? quickPattern(source, parsed.node, parsed.ignoreCase) : undefined };
  if (parseCache.size >= parseCacheMax) parseCache.clear();
  parseCache.set(source, read);
  return read;
}

function findQuickly({ anchored, unanchored }: QuickPattern, text: string, from: number, last: number): PatternMatch {
  anchored.lastIndex = from;
  let match = anchored.exec(text);
  if (match === null && last > from) {
    unanchored.lastIndex = from;
    match = unanchored.exec(text);
  }
  if (match === null) return { kind: "no-match" };
  return { kind: "match", start: match.index, end: match.index + match[0].length, groups: [match[0]] };
}

/** Returns the literal prefix of every match, which rejects most candidates without running the engine. */
function literalStart(node: PatternNode): string {
  const items = node.kind === "sequence" ? node.items : [node];
  const other = items.findIndex((item) => item.kind !== "character" || item.only === undefined);
  const literals = other < 0 ? items : items.slice(0, other);
  return literals.map((item) => (item.kind === "character" ? item.only : "")).join("");
}

interface Machine {
  readonly text: string;
  readonly ignoreCase: boolean;
  readonly starts: (number | undefined)[];
  readonly ends: (number | undefined)[];
  steps: number;
  depth: number;
}

/** Aborts the search. Caught in {@link findFrom}. */
class OutOfSteps extends Error {}

function findFrom(machine: Machine, node: PatternNode, groups: number, from: number, last: number): PatternMatch {
  try {
    for (let start = from; start <= last; start += 1) {
      machine.starts.length = 0;
      machine.ends.length = 0;
      let end = -1;
      const found = run(machine, node, start, (at) => {
        end = at;
        return true;
      });
      if (found) return { kind: "match", start, end, groups: groupTexts(machine, groups, start, end) };
    }
    return { kind: "no-match" };
  } catch (error) {
    if (error instanceof OutOfSteps) return { kind: "too-costly" };
    throw error;
  }
}

function groupTexts(machine: Machine, groups: number, start: number, end: number): (string | undefined)[] {
  const texts: (string | undefined)[] = [machine.text.slice(start, end)];
  for (let group = 1; group <= groups; group += 1) {
    const from = machine.starts[group];
    const to = machine.ends[group];
    texts.push(from === undefined || to === undefined ? undefined : machine.text.slice(from, to));
  }
  return texts;
}

type Continue = (at: number) => boolean;

function run(machine: Machine, node: PatternNode, at: number, next: Continue): boolean {
  machine.steps -= 1;
  if (machine.steps < 0 || machine.depth > depthMax) throw new OutOfSteps();
  machine.depth += 1;
  const matched = step(machine, node, at, next);
  machine.depth -= 1;
  return matched;
}

function step(machine: Machine, node: PatternNode, at: number, next: Continue): boolean {
  switch (node.kind) {
    case "empty":
      return next(at);
    case "character":
      return at < machine.text.length && node.accepts(machine.text[at] ?? "", machine.ignoreCase) && next(at + 1);
    case "assertion":
      return node.holds(machine.text, at) && next(at);
    case "sequence":
      return runSequence(machine, node.items, 0, at, next);
    case "alternatives":
      return node.items.some((item) => run(machine, item, at, next));
    case "repeat":
      return runRepeat(machine, node, 0, at, next);
    case "group":
      return runGroup(machine, node, at, next);
    case "look-ahead":
      return run(machine, node.item, at, () => true) !== node.negated && next(at);
    case "look-behind":
      return runLookBehind(machine, node.item, at) !== node.negated && next(at);
    case "atomic":
      return runAtomic(machine, node.item, at, next);
    case "back-reference":
      return runBackReference(machine, node.group, at, next);
  }
}

function runSequence(
  machine: Machine,
  items: readonly PatternNode[],
  index: number,
  at: number,
  next: Continue,
): boolean {
  const item = items[index];
  if (item === undefined) return next(at);
  return run(machine, item, at, (after) => runSequence(machine, items, index + 1, after, next));
}

function runLookBehind(machine: Machine, item: PatternNode, at: number): boolean {
  for (let start = at; start >= 0; start -= 1) if (run(machine, item, start, (end) => end === at)) return true;
  return false;
}

function runAtomic(machine: Machine, item: PatternNode, at: number, next: Continue): boolean {
  let end = -1;
  const matched = run(machine, item, at, (after) => {
    end = after;
    return true;
  });
  return matched && next(end);
}

type Repeat = Extract<PatternNode, { kind: "repeat" }>;

function runRepeat(machine: Machine, node: Repeat, count: number, at: number, next: Continue): boolean {
  if (node.item.kind === "character" && count === 0) return runCharacters(machine, node, node.item, at, next);
  const more = () =>
    count < node.max &&
    run(
      machine,
      node.item,
      at,
      (after) => (after > at || count < node.min) && runRepeat(machine, node, count + 1, after, next),
    );
  if (count < node.min) return more();
  return node.lazy ? next(at) || more() : more() || next(at);
}

function runCharacters(
  machine: Machine,
  node: Repeat,
  item: Extract<PatternNode, { kind: "character" }>,
  at: number,
  next: Continue,
): boolean {
  let longest = 0;
  const accepts = () => item.accepts(machine.text[at + longest] ?? "", machine.ignoreCase);
  while (longest < node.max && at + longest < machine.text.length && accepts()) longest += 1;
  machine.steps -= longest;
  for (let tried = 0; tried <= longest - node.min; tried += 1) {
    if (--machine.steps < 0) throw new OutOfSteps();
    if (next(at + (node.lazy ? node.min + tried : longest - tried))) return true;
  }
  return false;
}

function runGroup(
  machine: Machine,
  node: Extract<PatternNode, { kind: "group" }>,
  at: number,
  next: Continue,
): boolean {
  const { index } = node;
  if (index === undefined) return run(machine, node.item, at, next);
  const start = machine.starts[index];
  const end = machine.ends[index];
  const matched = run(machine, node.item, at, (after) => {
    const innerStart = machine.starts[index];
    const innerEnd = machine.ends[index];
    machine.starts[index] = at;
    machine.ends[index] = after;
    if (next(after)) return true;
    machine.starts[index] = innerStart;
    machine.ends[index] = innerEnd;
    return false;
  });
  if (!matched) {
    machine.starts[index] = start;
    machine.ends[index] = end;
  }
  return matched;
}

function runBackReference(machine: Machine, group: number, at: number, next: Continue): boolean {
  const from = machine.starts[group];
  const to = machine.ends[group];
  if (from === undefined || to === undefined) return false;
  const expected = machine.text.slice(from, to);
  return machine.text.startsWith(expected, at) && next(at + expected.length);
}
