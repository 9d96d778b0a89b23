import { readdirSync, readFileSync } from "node:fs";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { renderDiagnostic } from "../../src/render-diagnostic.ts";
import type { PolicyFile } from "../../src/syntax/ast.ts";
import { checkFiles } from "../../src/syntax/check-files.ts";
import { parsePolicy } from "../../src/syntax/parse-policy.ts";

const seedDirectory = new URL("../../../../test/fixtures/seed/", import.meta.url);
const seeds = readdirSync(seedDirectory).map((name) => readFileSync(new URL(name, seedDirectory), "utf8"));

const pieces = [
  ..."{}()[];,:.|&!@$#=->+<\\`'\"\n\t \r~/%^*?",
  "=>",
  "->",
  "::",
  "bundle",
  "body",
  "promise",
  "agent",
  "control",
  "common",
  "file",
  "namespace",
  "vars:",
  "reports:",
  "guest_environments:",
  "linux::",
  '"$(x)"::',
  "a.b::",
  '"text"',
  "'text'",
  "`text`",
  '"',
  "$(x)",
  "@(list)",
  // biome-ignore lint/suspicious/noTemplateCurlyInString: the language's own braces
  "${a[$(b)]}",
  "f(",
  "slist =>",
  "string =>",
  "environment_type =>",
  '{ "a", "b" }',
  "\n@if minimum_version(3.18)\n",
  "\n@else\n",
  "\n@endif\n",
  "\n@if feature(no)\n",
  "# comment\n",
  '\\"',
  "\\\n",
  '<xml a="b">',
  "bundle agent m {\n",
  "}\n",
  "é",
  "\u2028",
  "\ud800",
  "\u0000",
  "-4.5",
  "a-b",
  "a:b",
  "1k",
];
const tokenSoup = fc
  .array(fc.oneof(fc.constantFrom(...pieces), fc.constantFrom(" ", "\n", "x1")), { maxLength: 120 })
  .map((row) => row.join(""));

const anyText = fc.oneof(
  fc.string({ unit: "binary", maxLength: 300 }),
  fc.uint8Array({ maxLength: 300 }).map((bytes) => new TextDecoder("latin1").decode(bytes)),
  fc.uint8Array({ maxLength: 300 }).map((bytes) => new TextDecoder().decode(bytes)),
);

const mutatedSeed = fc
  .tuple(
    fc.constantFrom(...seeds),
    fc.array(fc.tuple(fc.nat(), fc.nat({ max: 20 }), fc.oneof(fc.constant(""), fc.constantFrom(...pieces))), {
      minLength: 1,
      maxLength: 6,
    }),
  )
  .map(([seed, edits]) => {
    let text = seed;
    for (const [at, cut, piece] of edits) {
      const start = at % (text.length + 1);
      text = text.slice(0, start) + piece + text.slice(start + cut);
    }
    return text;
  });

function examine(text: string): void {
  const { ast, diagnostics } = parsePolicy(text, "p.cf");
  const lines = text.split("\n");
  const clean = diagnostics.every((diagnostic) => diagnostic.severity !== "error");
  let before = 0;
  for (const diagnostic of [...diagnostics, ...checkFiles([ast], clean)]) {
    const { position, code, length = 1 } = diagnostic;
    const line = lines[position.line - 1];
    if (line === undefined) throw new Error(`${code} points at line ${position.line} of ${lines.length}`);
    expect(position.column).toBeGreaterThanOrEqual(1);
    expect(position.column).toBeLessThanOrEqual(line.length + 1);
    expect(length).toBeGreaterThanOrEqual(1);
    expect(code).toMatch(/^(POLICY|CLASS_EXPRESSION)_[A-Z_]+$/);
    expect(renderDiagnostic(diagnostic, text)).toContain(code);
  }
  for (const { position } of diagnostics) {
    const place = position.line * 1e6 + position.column;
    expect(place).toBeGreaterThanOrEqual(before);
    before = place;
  }
  if (clean) examineTree(ast, text, lines);
}

/** Asserts that each string and word of an error-free tree is at its recorded position. */
function examineTree(ast: PolicyFile, text: string, lines: readonly string[]): void {
  const pending: unknown[] = [...ast.blocks];
  for (let node = pending.pop(); node !== undefined; node = pending.pop()) {
    if (typeof node !== "object" || node === null) continue;
    const {
      kind,
      position,
      raw,
      text: word,
    } = node as Record<string, unknown> & { position: { line: number; column: number } };
    const written =
      kind === "string" || kind === "variable" ? raw : kind === "identifier" || kind === "name" ? word : undefined;
    if (typeof written === "string") {
      const rest = [lines[position.line - 1]?.slice(position.column - 1), ...lines.slice(position.line)].join("\n");
      if (!rest.startsWith(written))
        throw new Error(
          `${JSON.stringify(written)} is not at ${position.line}:${position.column} of ${JSON.stringify(text)}`,
        );
    }
    pending.push(...Object.values(node));
  }
}

describe("parser fuzzing", () => {
  it("returns a tree and valid diagnostic positions for random characters and bytes", () => {
    fc.assert(fc.property(anyText, examine), { numRuns: 1500 });
  });

  it("returns a tree and valid diagnostic positions for random token sequences", () => {
    fc.assert(fc.property(tokenSoup, examine), { numRuns: 3000 });
  });

  it("returns a tree and valid diagnostic positions for random tokens inside a bundle or body", () => {
    const wrapped = fc.tuple(
      fc.constantFrom("bundle agent m {\nvars:\n", "body action a {\n"),
      tokenSoup,
      fc.constantFrom("\n}\n", ""),
    );
    fc.assert(
      fc.property(
        wrapped.map((parts) => parts.join("")),
        examine,
      ),
      { numRuns: 3000 },
    );
  });

  it("returns a tree and valid diagnostic positions for mutated example policies", () => {
    fc.assert(fc.property(mutatedSeed, examine), { numRuns: 2000 });
  });

  it("handles prefixes and suffixes of the example policies", () => {
    for (const seed of seeds) {
      for (let cut = 0; cut <= seed.length; cut += 7) {
        examine(seed.slice(0, cut));
        examine(seed.slice(cut));
      }
    }
  });
});

/** Inputs of size `n` that expose excessive lookahead, backtracking or recursion in a parser. */
const hostileTexts: readonly (readonly [string, (n: number) => string])[] = [
  ["open braces", (n) => `bundle agent m {\nvars:\n"a" slist => ${"{".repeat(n)}`],
  ["open calls", (n) => `bundle agent m {\nvars:\n"a" string => ${"f(".repeat(n)}`],
  ["closed calls", (n) => `bundle agent m {\nvars:\n"a" string => ${"f(".repeat(n)}${")".repeat(n)};\n}`],
  ["open parentheses in a guard", (n) => `bundle agent m {\nvars:\n${"(".repeat(n)}a::\n"a" string => "b";\n}`],
  ["nested variables", (n) => `bundle agent m {\nvars:\n"a" string => ${"$(a[".repeat(n)};\n}`],
  ["quotes", (n) => `bundle agent m {\nvars:\n${'"'.repeat(n)}`],
  ["escaped quotes", (n) => `bundle agent m {\nvars:\n${'\\"'.repeat(n)}`],
  ["three kinds of quotes", (n) => `bundle agent m {\nvars:\n${"\"'`\n".repeat(n)}`],
  ["strings directly followed by words", (n) => `bundle agent m {\nvars:\n${'"a" string => "b"c '.repeat(n)}`],
  [
    "strings with a missing closing quote",
    (n) => `bundle agent m {\nvars:\n${'"a" string => "b,\n comment => "c";\n'.repeat(n)}`,
  ],
  ["stray strings before text", (n) => `bundle agent m {\nvars:\n${"\"a\" string => ' ' <\n".repeat(n)}`],
  ["XML without quotes", (n) => `bundle agent m {\nvars:\n${'"a" string => <a>\n'.repeat(n)}`],
  ["curly quotes", (n) => `bundle agent m {\nvars:\n${"\u201ca ".repeat(n)}`],
  ["unclosed C comments", (n) => `bundle agent m {\nvars:\n${"/* \n".repeat(n)}`],
  ["unterminated XML strings", (n) => `bundle agent m {\nvars:\n${'"a" string => "<a>,\n'.repeat(n)}`],
  ["words on one line", (n) => `bundle agent m {\nvars:\n${"a ".repeat(n)}`],
  ["an unterminated guard on one line", (n) => `bundle agent m {\nvars:\n${"a.b|".repeat(n)}`],
  ["words that cannot start a promise", (n) => `bundle agent m {\nvars:\n${"a b; ".repeat(n)}`],
  ["dots", (n) => `bundle agent m {\nvars:\n${".".repeat(n)}`],
  ["colons", (n) => `bundle agent m {\nvars:\n${":".repeat(n)}`],
  ["guards", (n) => `bundle agent m {\nvars:\n${"a::".repeat(n)}`],
  ["block keywords", (n) => "bundle ".repeat(n)],
  ["widely spaced block keywords", (n) => `bundle${" ".repeat(n)}`.repeat(8)],
  ["comments", (n) => "#\n".repeat(n)],
  ["macros", (n) => "@if feature(no)\n@endif\n".repeat(n)],
  ["unclosed macros", (n) => "@if feature(no)\n".repeat(n)],
  ["macros with a true condition", (n) => "bundle agent m {\n@if feature(xml)\nvars:\n@endif\n}\n".repeat(n)],
  ["attributes", (n) => `bundle agent m {\nvars:\n"a" ${'x => "b", '.repeat(n)};\n}`],
  ["attributes after semicolons", (n) => `bundle agent m {\nvars:\n"a" ${'x => "b"; '.repeat(n)}\n}`],
  ["commas", (n) => `bundle agent m {\nvars:\n"a" slist => { ${",".repeat(n)} };\n}`],
  ["parameters", (n) => `bundle agent m(${"a,".repeat(n)}) {}`],
  ["duplicate empty bundles", (n) => "bundle agent m {}\n".repeat(n)],
  ["unknown promise types", (n) => `bundle agent m {\n${"reprots:\n".repeat(n)}}`],
  ["unknown bodies", (n) => `bundle agent m {\nreports:\n${'"a" action => nope;\n'.repeat(n)}}`],
];

describe("hostile input", () => {
  it.each(hostileTexts)("parses %s in linear time", (_, text) => {
    /** Measures CPU time in milliseconds, so that other load on the machine does not count. */
    const elapsed = (n: number): number => {
      const hostile = text(n);
      const before = process.cpuUsage();
      const { ast, diagnostics } = parsePolicy(hostile, "p.cf");
      checkFiles([ast], diagnostics.length === 0);
      const { user, system } = process.cpuUsage(before);
      return (user + system) / 1000;
    };
    // The first measurements include JIT compilation.
    const small = Math.min(...Array.from({ length: 6 }, () => elapsed(5_000)));
    let large = Number.POSITIVE_INFINITY;
    // Eight times the input may take up to 32 times as long, to allow for memory effects, or any time too short to
    // measure reliably. A quadratic parser takes 64 times as long on every attempt, whereas a run slowed by other load
    // passes on a retry.
    const isLinear = (): boolean => large < Math.max(32 * small, 250);
    for (let round = 0; round < 5 && !isLinear(); round += 1) large = Math.min(large, elapsed(40_000));
    expect(isLinear(), `${large} ms for eight times the input that takes ${small} ms`).toBe(true);
  });
});

describe("a policy of a thousand guests", () => {
  const guest = (index: number): string =>
    `  "guest${index}" -> { "owner", "site" }\n    comment => "guest number ${index} of the fleet",\n` +
    `    environment_resources => small("$(this.promiser)", "2"),\n    environment_type => "test",\n` +
    `    environment_host => "any",\n    environment_state => "running";\n`;
  const text = `bundle agent m {\nguest_environments:\n  linux::\n${Array.from({ length: 1000 }, (_, index) => guest(index)).join("")}}\nbody environment_resources small(name, cpus) { env_cpus => "$(cpus)"; }\n`;

  it("is parsed and checked in under 60 ms once warmed up", () => {
    const once = (): number => {
      const start = performance.now();
      const { ast, diagnostics } = parsePolicy(text, "p.cf");
      expect([...diagnostics, ...checkFiles([ast])]).toEqual([]);
      return performance.now() - start;
    };
    expect(text.length).toBeGreaterThan(200_000);
    let best = once();
    // A busy machine may need several attempts to get an undisturbed run.
    for (let round = 0; round < 50 && best >= 60; round += 1) best = Math.min(best, once());
    expect(best).toBeLessThan(60);
  });
});
