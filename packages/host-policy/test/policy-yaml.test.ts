import { expect, test } from "vitest";
import { parseYaml, withYaml } from "../src/policy-yaml.ts";

/** JSON replacer that turns maps into objects and numbers into `#text`, for readable expectations. */
const plain = (_key: string, value: unknown): unknown => {
  if (value instanceof Map) return Object.fromEntries(value);
  return (value as { kind?: string } | null)?.kind === "number" ? `#${(value as { text: string }).text}` : value;
};

const read = async (text: string) => {
  const parsed = await withYaml(() => parseYaml(text));
  return parsed.ok ? JSON.parse(JSON.stringify(parsed.value, plain)) : parsed.error;
};

test("parses YAML to the same values as CFEngine, and also supports aliases", async () => {
  const text = `base: &base { cpus: 2, on: yes, "7": "3" }
web1: { cpus: 4, <<: *base, rack: ~, since: 2020-01-01, load: 1.5 }
notes: |
  two
  lines
`;
  expect(await read(text)).toEqual({
    base: { cpus: "#2", on: true, "7": "3" },
    web1: { cpus: "#4", on: true, "7": "3", rack: null, since: "2020-01-01", load: "#1.5" },
    notes: "two\nlines\n",
  });
});

test("reports invalid YAML and excessive alias expansion", async () => {
  expect(await read("a: [1")).toMatch(/flow|end/i);
  expect(await read("a: *b")).toMatch(/\bb\b/);
  const levels = Array.from({ length: 12 }, (_, at) => `a${at + 1}: &a${at + 1} [${`*a${at},`.repeat(9)}]\n`).join("");
  expect(await read(`a0: &a0 [1]\n${levels}`)).toMatch(/more than 1000000 values/);
});

test("treats other YAML number formats as strings, as CFEngine does, and lets the last duplicate key win", async () => {
  const text = "a: 0755\rb: 0x1F\rc: 12:30\rd: 1_000\re: +5\rf: -1.50\rf: -2.50\r";
  expect(await read(text)).toEqual({ a: "0755", b: "0x1F", c: "12:30", d: "1_000", e: "+5", f: "#-2.50" });
});
