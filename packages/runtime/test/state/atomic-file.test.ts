import { mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { writeFileAtomically, writeFileAtomicallyAsync } from "../../src/state/atomic-file.ts";

const modeOf = (path: string) => statSync(path).mode & 0o7777;

describe.each<[string, typeof writeFileAtomicallyAsync]>([
  ["writeFileAtomically", async (...args) => writeFileAtomically(...args)],
  ["writeFileAtomicallyAsync", writeFileAtomicallyAsync],
])("%s", (_name, write) => {
  test("creates a private file in a private directory, and replaces it", async () => {
    const directory = join(testDirectory(), "state");
    const path = join(directory, "file");
    await write(path, "the first content");
    await write(path, Buffer.from("the second"));
    expect(readFileSync(path, "utf8")).toBe("the second");
    expect([modeOf(directory), modeOf(path)]).toEqual([0o700, 0o600]);
    expect(readdirSync(directory)).toEqual(["file"]);
  });

  test("fails on a missing directory that it must not create", async () => {
    const path = join(testDirectory(), "state", "file");
    await expect(write(path, "", { createDirectory: false })).rejects.toMatchObject({ code: "ENOENT" });
  });

  test("keeps the old content and reports the cause if the draft cannot be written", async () => {
    const directory = testDirectory();
    const [path, draft] = [join(directory, "file"), join(directory, "draft")];
    await write(path, "old");
    mkdirSync(draft);
    await expect(write(path, "new", { draft })).rejects.toMatchObject({ code: "EISDIR", syscall: "open" });
    expect(readFileSync(path, "utf8")).toBe("old");
  });

  test("removes a draft that cannot be renamed", async () => {
    const directory = testDirectory();
    mkdirSync(join(directory, "file"));
    await expect(write(join(directory, "file"), "new")).rejects.toMatchObject({ syscall: "rename" });
    expect(readdirSync(directory)).toEqual(["file"]);
  });
});
