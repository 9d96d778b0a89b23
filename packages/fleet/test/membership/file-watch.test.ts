import { execFileSync } from "node:child_process";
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

test("a directory that cannot be listed for a while causes no error, and is read again afterward", () => {
  const script = `
    import { closeSync, openSync } from "node:fs";
    import { FileWatch } from "${import.meta.dirname}/../../src/membership/file-watch.ts";
    const watch = new FileWatch("${import.meta.dirname}");
    const [seen, files] = [[watch.hasChanged()], []];
    try {
      for (;;) files.push(openSync("/dev/null"));
    } catch {}
    seen.push(watch.hasChanged(), watch.hasChanged());
    for (const file of files) closeSync(file);
    console.log([...seen, watch.hasChanged()].join());`;
  const output = execFileSync("prlimit", ["--nofile=256", process.execPath, "--input-type=module", "-e", script]);
  expect(String(output).trim()).toBe("true,true,false,true");
});
