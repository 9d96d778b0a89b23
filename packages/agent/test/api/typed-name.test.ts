import { expect, test } from "vitest";
import { knownName } from "../../src/api/typed-name.ts";

test("knownName matches across Unicode forms, and across letter case only for host names", () => {
  const decomposed = "la\u0308den";
  expect(knownName(decomposed, ["web1", "l\u00e4den"], true)).toBe("l\u00e4den");
  expect(knownName("H1.Example.com", ["h1.example.com"], false)).toBe("h1.example.com");
  expect(knownName("Web1", ["web1"], true)).toBe("Web1");
  expect(knownName("H1", ["h1", "H1"], false)).toBe("H1");
});
