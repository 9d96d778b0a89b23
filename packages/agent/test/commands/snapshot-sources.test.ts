import { expect, test } from "vitest";
import { openFileProblem } from "../../src/commands/snapshots/snapshot-sources.ts";

const file = (inode: string) => ({ is: "present", device: "1", inode });
const silent = { is: "unknown", why: "/nas does not respond" };

test.each<[string, object[] | undefined, RegExp]>([
  ["the disk", [file("7")], /^$/],
  ["the disk and a file that does not respond", [silent, file("7")], /^$/],
  ["another file", [file("8")], /is no longer the file/],
  ["another file, and one that was closed meanwhile", [file("8"), { is: "missing" }], /is no longer the file/],
  ["a file that does not respond", [silent], /cannot check/],
  ["a file that the agent may not examine", [{ is: "denied" }], /cannot check/],
  ["files that cannot be listed", undefined, /cannot check/],
])("a snapshot needs the disk among the open files of a guest that has %s", (_, open, problem) => {
  const disks = [{ file: "/nas/db.raw", device: "1", inode: "7" }, { file: undefined }];
  expect(openFileProblem("db", disks as never, open as never) ?? "").toMatch(problem);
});
