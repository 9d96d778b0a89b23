import { parseXml } from "@berth/domain-xml";
import { assert, expect, test } from "vitest";
import type { FoundDisk } from "../src/disks.ts";
import { describeShares, shareObstacle } from "../src/shares.ts";
import { record } from "./start/fixtures.ts";

const xmlWith = (more = "") =>
  `<domain><devices><filesystem><source dir='/files'/><target dir='data'/>${more}</filesystem></devices></domain>`;
const local = { path: "/files", shared: false, ids: ["inode 1"], mount: "/" };
const other = { ...local, ids: ["inode 2"] };
const nas = { path: "/files", shared: true, ids: ["nas:/files"], mount: "/files" };
const missing = { ...local, ids: [], status: { is: "missing" } } as const;
const hung = { ...nas, status: { is: "unknown", why: "it hangs" } } as const;

const host = (self: string, found: Omit<FoundDisk, "status">) => ({
  self,
  *inspectDisks() {
    yield* [];
    return [{ status: { is: "present" as const }, ...found }];
  },
});

test.each([
  ["the same export on another host", nas, "h2", nas, undefined],
  ["another host's own directory", local, "h2", other, "is not the one"],
  ["the mount point of an unmounted export", nas, "h1", other, "is not the one"],
  ["the mount point of an unmounted local disk", { ...local, mount: "/files" }, "h1", other, "is not the one"],
  ["a restored directory on the last host", local, "h1", other, undefined],
  ["no directory", nas, "h2", missing, "is missing"],
  ["hung storage", nas, "h2", hung, "cannot be checked"],
  ["an export that release 0.3.0 has not recorded", undefined, "h2", nas, undefined],
  ["another host's directory that release 0.3.0 has not recorded", undefined, "h2", other, "is not the one"],
  ["the last host's directory that release 0.3.0 has not recorded", undefined, "h1", local, undefined],
])("checks the shared directory for a start on %s", (_, recorded, self, found, problem) => {
  const held = record({ xml: xmlWith(), extension: { shares: recorded ? [recorded] : [] } });
  const { value } = shareObstacle(host(self, found), held).next();
  expect(value).toEqual(
    problem && { why: expect.stringContaining(problem), source: "/files", isUnknown: found === hung, isShare: true },
  );
});

test("a read-only share may be any directory", () => {
  expect(shareObstacle(host("h2", other), record({ xml: xmlWith("<readonly/>") })).next().value).toBeUndefined();
});

test.each([
  ["is unmounted under the running guest", other, true, nas],
  ["hangs", hung, true, nas],
  ["is a local directory in a new run", other, false, other],
])("records what the guest writes to when its export %s", (_, found, isSameRun, expected) => {
  const parse = parseXml(xmlWith());
  assert(parse.ok);
  const held = record({ extension: { shares: [nas] } });
  expect(describeShares(host("h1", found), parse.root, held, isSameRun).next().value).toEqual([expected]);
});

test("a host's root directory is not part of the guest's state", () => {
  expect(
    shareObstacle(host("h2", other), record({ xml: xmlWith().replace("/files", "/") })).next().value,
  ).toBeUndefined();
});
