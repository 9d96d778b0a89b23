import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { beforeEach, expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { OwnStarts, ownStartsPath } from "../../src/guests/own-starts.ts";

let runDir = "";
beforeEach(() => {
  runDir = testDirectory();
});

const lines = () => readFileSync(ownStartsPath(runDir), "utf8").split("\n").slice(0, -1);
const pid = String(process.pid);

test("lists a guest only while it is being started, whether the start succeeds or fails", async () => {
  const starts = new OwnStarts({ runDir });
  expect(lines()).toEqual([pid]);
  await starts.during("web1", async () => {
    expect(lines()).toEqual([pid, "web1"]);
    await starts.during("web2", async () => expect(lines()).toEqual([pid, "web1", "web2"]));
    expect(lines()).toEqual([pid, "web1"]);
  });
  expect(lines()).toEqual([pid]);
  const failed = starts.during("web1", () => Promise.reject(new Error("no memory")));
  await expect(failed).rejects.toThrow("no memory");
  expect(lines()).toEqual([pid]);
});

test("a guest name with a line break does not add another guest to the list", async () => {
  const starts = new OwnStarts({ runDir });
  await starts.during("a\nweb1", async () => expect(lines()).toEqual([pid]));
});

test("a start that cannot be recorded does not begin, so that a later manual start cannot pass as the agent's own", async () => {
  const starts = new OwnStarts({ runDir });
  const draft = `${ownStartsPath(runDir)}.new`;
  mkdirSync(draft);
  await expect(starts.during("web1", async () => expect.fail("it began"))).rejects.toMatchObject({ code: "EISDIR" });
  expect(starts.has("web1")).toBe(false);
  rmSync(draft, { recursive: true });
  await starts.during("web2", async () => expect(lines()).toEqual([pid, "web2"]));
});

test("a finished start is forgotten even if the list cannot be rewritten", async () => {
  const starts = new OwnStarts({ runDir });
  const draft = `${ownStartsPath(runDir)}.new`;
  const done = starts.during("web1", async () => {
    mkdirSync(draft);
    return "started";
  });
  expect(await done).toBe("started");
  expect(starts.has("web1")).toBe(false);
  rmSync(draft, { recursive: true });
});
