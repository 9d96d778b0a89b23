import { readdirSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { SpentTokens } from "../../src/ec2/spent-tokens.ts";

test("a client token counts as used for a day, after which it may belong to a new instance", async () => {
  const directory = testDirectory();
  const [old, recent] = ["a".repeat(64), "b".repeat(64)];
  const spent = new SpentTokens(directory);
  await spent.add(old);
  expect(await spent.has(old)).toBe(true);
  const yesterday = new Date(Date.now() - 25 * 3_600_000);
  utimesSync(join(directory, old), yesterday, yesterday);
  expect(await spent.has(old)).toBe(false);
  await spent.add(recent);
  await spent.add("not one of Berth's");
  expect(readdirSync(directory)).toEqual([recent]);
});
