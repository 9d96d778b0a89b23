import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { hasDirectIo } from "../src/direct-io.ts";

/** No kernel has O_DIRECT on ramfs. */
function ramfs(): string {
  const directory = join(testDirectory(), "ramfs");
  mkdirSync(directory);
  execFileSync("mount", ["-t", "ramfs", "none", directory]);
  onTestFinished(() => void execFileSync("umount", [directory]));
  return directory;
}

test("tells a directory with O_DIRECT from one without, and leaves no file in either", async () => {
  const [direct, buffered] = [testDirectory(), ramfs()];
  expect([await hasDirectIo(direct), await hasDirectIo(buffered)]).toEqual([true, false]);
  expect([...readdirSync(direct), ...readdirSync(buffered)]).toEqual([]);
  expect(await hasDirectIo(join(direct, "missing"))).toBe(false);
});

test("needs O_DIRECT for every image below the new one", async () => {
  const [direct, buffered] = [testDirectory(), ramfs()];
  for (const directory of [direct, buffered]) writeFileSync(join(directory, "base"), Buffer.alloc(4096));
  execFileSync("qemu-img", ["create", "-q", "-f", "qcow2", "-F", "raw", "-b", `${buffered}/base`, `${direct}/above`]);
  const bases = [`${direct}/base`, `${buffered}/base`, `${direct}/above`, `${direct}/missing`];
  expect(await Promise.all(bases.map((base) => hasDirectIo(direct, base)))).toEqual([true, false, false, false]);
});
