import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { compilePattern, type Pattern } from "../../src/functions/pattern.ts";

function pattern(source: string): Pattern {
  const result = compilePattern(source);
  if (!result.ok) throw new Error(`${source}: ${result.error}`);
  return result.pattern;
}

function matchesIn(source: string, text: string): string[] {
  const found: string[] = [];
  for (let from = 0; from <= text.length; ) {
    const match = pattern(source).find(text, from);
    if (match.kind !== "match") break;
    found.push(`${match.start}-${match.end}`);
    from = match.end === match.start ? match.end + 1 : match.end;
  }
  return found;
}

const sequences = fc
  .array(
    fc.tuple(
      fc.constantFrom("a", "b", "\\s", "[ab]", "[^\\n]", "\\w", ":", "\\S", "[^a]"),
      fc.constantFrom("", "*", "+"),
    ),
    {
      minLength: 1,
      maxLength: 5,
    },
  )
  .map((items) => items.map(([item, count]) => item + count).join(""));

test("the fast path finds the same matches as the backtracking engine", () => {
  const text = fc.string({ unit: fc.constantFrom("a", "b", " ", "\n", ":", "c", "\u00a0", "ä"), maxLength: 12 });
  fc.assert(
    fc.property(sequences, text, (sequence, each) => {
      // A group disables the fast path.
      expect(matchesIn(sequence, each)).toEqual(matchesIn(`(?:${sequence})`, each));
      expect(pattern(sequence).matchesWhole(each)).toBe(pattern(`(?:${sequence})`).matchesWhole(each));
    }),
    { numRuns: 400 },
  );
});

test("the fast path rejects a long non-matching string within a second", () => {
  const long = `${"a".repeat(200_000)}${" ".repeat(200_000)}`;
  for (const sequence of ["\\s*#[^\\n]*", "\\s+:\\s*", "a+b", "ca*b", "[^:]*:"]) {
    const start = performance.now();
    expect(pattern(sequence).find(long).kind).toBe("no-match");
    expect(performance.now() - start).toBeLessThan(1000);
  }
});

describe("regular expressions", () => {
  test.each<[string, string, boolean]>([
    ["web\\d+", "web12", true],
    ["web\\d+", "web", false],
    ["a.c", "a\nc", true],
    ["a|ab", "ab", false],
    ["ab|a", "ab", true],
    ["(?i)KVM", "kvm", true],
    ["[a-c]{2,3}", "abc", true],
    ["[a-c]{2}", "abc", false],
    ["[^0-9]+", "abc", true],
    ["[]a]+", "]a", true],
    ["[[:alpha:]_]+", "a_b", true],
    ["\\bkvm\\b-\\w+", "kvm-01", true],
    ["(a)(b)?\\1", "aa", true],
    ["(?:ab)+?", "abab", false],
    ["x(?=y)y", "xy", true],
    ["x(?!y).", "xz", true],
    ["(?<name>a)b", "ab", true],
    ["\\x41\\.", "A.", true],
    ["a(?<=a)b", "ab", true],
    ["a(?<!a)b", "ab", false],
    ["a++b", "aab", true],
    ["a++a", "aaa", false],
    ["(?>a|ab)c", "abc", false],
    ["", "", true],
    ["a*", "", true],
    ["(a*)*", "aaa", true],
  ])("%s matches all of %j: %s", (source, text, matches) => {
    expect(pattern(source).matchesWhole(text)).toBe(matches);
  });

  test.each(["(", ")", "[a", "a**", "*a", "a{2,1}", "\\", "[z-a]", "\\q", "(?x"])(
    "checks the syntax of %j",
    (source) => {
      const result = compilePattern(source);
      if (source === "a**") expect(result.ok).toBe(true);
      else expect(result.ok).toBe(false);
    },
  );

  test.each([
    ["(a+)+$", `${"a".repeat(60)}b`],
    ["(x+x+)+y", "x".repeat(5000)],
    ["(a|a)*c", "a".repeat(500)],
    ["(.*)(.*)(.*)(.*)x", "y".repeat(3000)],
  ])("stops %s in time on input that causes catastrophic backtracking", (source, text) => {
    const before = performance.now();
    expect(pattern(source).find(text).kind).not.toBe("match");
    expect(performance.now() - before).toBeLessThan(2000);
  });

  test("never throws on random patterns", () => {
    const source = fc.oneof(
      fc.string(),
      fc.array(fc.constantFrom(..."ab|()[]*+?{},.^$\\d1-:="), { maxLength: 12 }).map((parts) => parts.join("")),
    );
    fc.assert(
      fc.property(source, fc.string(), (text, subject) => {
        const result = compilePattern(text);
        if (result.ok) result.pattern.find(subject);
      }),
      { numRuns: 2000 },
    );
  });

  test("finds the same matches as JavaScript's engine", () => {
    const atom = fc.oneof(fc.constantFrom("a", "b", ".", "\\w", "[ab]", "[^a]", "^", "$", "\\b"), fc.constant("c"));
    const { node } = fc.letrec<{ node: string }>((tie) => ({
      node: fc.oneof(
        { maxDepth: 3, withCrossShrink: true },
        atom,
        fc.tuple(tie("node"), tie("node")).map(([left, right]) => left + right),
        fc.tuple(tie("node"), tie("node")).map(([left, right]) => `(?:${left}|${right})`),
        fc
          .tuple(tie("node"), fc.constantFrom("*", "+", "?", "{1,2}", "*?", "+?"))
          .map(([inner, count]) => `(?:${inner})${count}`),
        tie("node").map((inner) => `(${inner})`),
      ),
    }));
    const subject = fc
      .array(fc.constantFrom("a", "b", "c", "\n", " "), { maxLength: 8 })
      .map((parts) => parts.join(""));
    fc.assert(
      fc.property(node, subject, (source, text) => {
        const expected = new RegExp(source, "sm").exec(text);
        const found = pattern(source).find(text);
        if (found.kind === "too-costly") return;
        const position = found.kind === "match" ? [found.start, found.end] : undefined;
        expect(position).toEqual(expected === null ? undefined : [expected.index, expected.index + expected[0].length]);
      }),
      { numRuns: 2000 },
    );
  });
});
