import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { acquireFileLock } from "../../src/state/file-lock.ts";

it.each(["", "\0".repeat(70)])("takes over a lock whose content was lost in a power cut", async (content) => {
  const directory = testDirectory();
  const path = join(directory, "store.lock");
  writeFileSync(path, content);
  await acquireFileLock(path, 0);
  expect(JSON.parse(readFileSync(path, "utf8"))).toMatchObject({ pid: process.pid });
});
