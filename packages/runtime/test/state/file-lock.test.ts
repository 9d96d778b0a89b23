import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { acquireFileLock } from "../../src/state/file-lock.ts";

it.each(["", "\0".repeat(70)])("takes over a lock whose content was lost in a power cut", async (content) => {
  const directory = mkdtempSync(join(tmpdir(), "berth-lock-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "store.lock");
  writeFileSync(path, content);
  await acquireFileLock(path, 0);
  expect(JSON.parse(readFileSync(path, "utf8"))).toMatchObject({ pid: process.pid });
});
