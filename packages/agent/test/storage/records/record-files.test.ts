import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { RecordFiles } from "../../../src/storage/records/record-files.ts";

test("a file that cannot be replaced fails alone, although it shares a batch with others", async () => {
  const directory = mkdtempSync(join(tmpdir(), "berth-record-files-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  mkdirSync(join(directory, "c"));
  const [files, names] = [new RecordFiles(directory), ["a", "b", "c", "d"]];
  const results = await Promise.allSettled(names.map((name) => files.replace(join(directory, name), name)));
  expect(results.map((each) => (each.status === "rejected" ? each.reason.code : undefined))).toEqual([
    undefined,
    undefined,
    "STATE_FILE_UNAVAILABLE",
    undefined,
  ]);
  expect(readdirSync(directory)).toEqual(names);
  expect(readFileSync(join(directory, "d"), "utf8")).toBe("d");
});
