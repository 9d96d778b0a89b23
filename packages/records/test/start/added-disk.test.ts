import { expect, test } from "vitest";
import { sourceAt } from "../../src/disks.ts";
import { checkAddedDisk } from "../../src/start/chain-check.ts";
import { immediately } from "../../src/task.ts";
import { guest } from "../identity/identity-host.ts";
import { disk } from "./fixtures.ts";
import { startingHost } from "./starting-host.ts";

function obstacle(overlays: readonly string[] | undefined, attached = "/a", found: object = { path: "/b", inode: 1 }) {
  const ports = {
    inspectDisks: () => immediately(() => [found]),
    newerOverlays: (_: string, known: ReadonlySet<string>) =>
      immediately(() => overlays?.filter((each) => !known.has(each))),
  };
  const record = guest("web", "a.1", {}, { disks: [disk(attached)] });
  return startingHost().finish(checkAddedDisk(ports as never, record, sourceAt("/b")));
}

test("a running guest gets no image that has a newer overlay, even one of its own disks", () => {
  expect(obstacle(["/top"])).toBe("/b lacks the later writes in its overlay /top");
  expect(obstacle(["/top"], "/top")).toContain("/top");
  expect(obstacle([])).toBeUndefined();
});

test("it waits while the storage does not respond", () => {
  expect(obstacle(undefined)).toContain("does not respond");
});

test("a disk that it has already, or that is no file, is not searched for overlays", () => {
  expect(obstacle(["/top"], "/b")).toBeUndefined();
  expect(obstacle(["/top"], "/a", { path: "/b" })).toBeUndefined();
});
