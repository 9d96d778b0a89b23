import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect, test } from "vitest";
import { formerIncarnation, rememberIncarnation } from "../../src/membership/former-incarnation.ts";

test("a host continues its incarnations only in the fleet that it left", () => {
  using directory = mkdtempDisposableSync(`${tmpdir()}/berth-incarnation-`);
  expect(formerIncarnation(directory.path, "shop")).toBe(0);
  rememberIncarnation(directory.path, "shop", 3);
  expect(["shop", "other"].map((fleet) => formerIncarnation(directory.path, fleet))).toEqual([3, 0]);
});
