import { readFileSync } from "node:fs";
import { join } from "node:path";
import { diskHost, markUnfinished, unfinishedCopyProblem, unfinishedMarkPath, unmarkUnfinished } from "@berth/storage";
import { expect, test } from "vitest";
import { suiteDirectory } from "../../../test/support/test-directory.ts";

const directory = suiteDirectory();
const file = (name: string) => ({ type: "file", place: join(directory, name), servers: [] });

test("a marked disk is refused, as a file and as a pool volume, until its marker is removed", async () => {
  const copy = file("copy.img");
  const host = diskHost(() => copy);
  const volume = { type: "volume", place: "pool/copy.img", servers: [] };
  await markUnfinished(copy.place, "from h1");
  expect(readFileSync(unfinishedMarkPath(copy.place), "utf8")).toBe("from h1\n");
  expect(await unfinishedCopyProblem([file("other.img")], host)).toBeUndefined();
  for (const disk of [copy, volume])
    expect(await unfinishedCopyProblem([file("other.img"), disk], host)).toContain(
      `${copy.place} is an unfinished copy`,
    );
  await unmarkUnfinished(copy.place);
  expect(await unfinishedCopyProblem([copy, volume], host)).toBeUndefined();
});

test("a disk whose name is too long for a marker file is not refused", async () => {
  expect(await unfinishedCopyProblem([file("x".repeat(250))], diskHost())).toBeUndefined();
});
