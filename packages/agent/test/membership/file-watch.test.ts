import { mkdtempDisposableSync, renameSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { FileWatch } from "../../src/membership/file-watch.ts";

test("a file that is renamed within one tick of the file system's clock changes its directory", () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), "berth-file-watch-"));
  const { path } = directory;
  const watch = new FileWatch(path);
  writeFileSync(join(path, "7.json.tmp"), "{}");
  utimesSync(path, 1, 1);
  expect([watch.hasChanged(), watch.hasChanged()]).toEqual([true, false]);
  renameSync(join(path, "7.json.tmp"), join(path, "7.json"));
  utimesSync(path, 1, 1);
  expect([watch.hasChanged(), watch.hasChanged()]).toEqual([true, false]);
});
