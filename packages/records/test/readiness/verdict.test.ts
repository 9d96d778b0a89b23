import { expect, it } from "vitest";
import { fitIntoNotice, obstacleOf, type Shortfall } from "../../src/readiness/verdict.ts";
import { disk, record, tpm } from "../start/fixtures.ts";

const missing = (source: string, change: Partial<Shortfall> = {}): Shortfall => ({
  why: `${source} is missing`,
  source,
  ...change,
});

it("distinguishes missing local data, which a live migration copies, from other obstacles", () => {
  const data = "its disk /top is missing; the data is on h1";
  const found = {
    guest: "db1",
    record: record({ disks: [disk("/top")] }),
    data: { why: data, source: "/top", isUnknown: false },
    shortfalls: [missing("/top", { disk: "vda" })],
  };
  expect(obstacleOf(found)).toEqual({ guest: "db1", why: data, kind: "local-data" });
  const shared = record({ disks: [disk("/top", { shared: true })] });
  expect(obstacleOf({ ...found, record: shared })).toEqual({ guest: "db1", why: data });
  const noPool = missing("tank/a", { disk: "vda", lacksPool: true });
  expect(obstacleOf({ ...found, shortfalls: [noPool] })).not.toHaveProperty("kind");
  const shortfalls = [...found.shortfalls, missing("/a.iso")];
  expect(obstacleOf({ ...found, shortfalls })).toEqual({
    guest: "db1",
    why: `${data}; /a.iso is missing`,
    lacksLocalData: true,
  });
  const onlyMedium = obstacleOf({ ...found, data: undefined, shortfalls: [missing("/a.iso")] });
  expect(onlyMedium).not.toHaveProperty("lacksLocalData");
  const unanswered = { why: "no answer", isUnknown: true };
  expect(obstacleOf({ ...found, data: unanswered, shortfalls: [missing("/a.iso")] })).not.toHaveProperty(
    "lacksLocalData",
  );
});

it("reports unresponsive storage as unknown, and limits the length of the reason", () => {
  const found = { guest: "db1", record: undefined, data: undefined };
  expect(obstacleOf({ ...found, shortfalls: [missing("/nfs/a", { isUnknown: true })] })?.kind).toBe("unknown");
  expect(obstacleOf({ ...found, data: { why: "no answer", isUnknown: true }, shortfalls: [] })?.kind).toBe("unknown");
  const many = obstacleOf({
    ...found,
    shortfalls: Array.from({ length: 99 }, (_, index) => missing(`/disk-${index}`)),
  });
  expect(many?.why).toMatch(/^\/disk-0 is missing; .{400,580}; and \d+ more$/);
});

it("reports an obstacle as unknown only if nothing is known to be missing", () => {
  const found = { guest: "db1", record: undefined, data: undefined, shortfalls: [] };
  const [known, unknown] = [missing("/a.iso"), missing("/nfs/a", { isUnknown: true })];
  expect(obstacleOf(found)).toBeUndefined();
  expect(obstacleOf({ ...found, shortfalls: [unknown, known, known] })).toEqual({
    guest: "db1",
    why: "/nfs/a is missing; /a.iso is missing",
  });
  const data = { why: "another\n  disk", isUnknown: false };
  expect(obstacleOf({ ...found, data })).toEqual({ guest: "db1", why: "another disk" });
});

it("counts local firmware state and an unrecorded disk as data that a live migration copies", () => {
  const data = { why: "only on h1", isUnknown: false };
  expect(obstacleOf({ guest: "db1", record: record({ firmware: [tpm()] }), data, shortfalls: [] })?.kind).toBe(
    "local-data",
  );
  const shared = record({ disks: [disk("/top", { shared: true })] });
  const kindOf = (target: string) =>
    obstacleOf({ guest: "db1", record: shared, data: undefined, shortfalls: [missing("/b", { disk: target })] })?.kind;
  expect([kindOf("vda"), kindOf("vdb")]).toEqual([undefined, "local-data"]);
});

it("shortens a reason to 300 characters, and a list of reasons to 580", () => {
  const whyOf = (...lengths: number[]) => {
    const shortfalls = lengths.map((length, index) => ({ why: `${index}`.repeat(length) }));
    return obstacleOf({ guest: "db1", record: undefined, data: undefined, shortfalls })?.why;
  };
  expect([whyOf(300), whyOf(301)]).toEqual(["0".repeat(300), `${"0".repeat(297)}...`]);
  expect([whyOf(300, 278)?.length, whyOf(300, 279)]).toEqual([580, `${"0".repeat(300)}; and 1 more`]);
});

it("halves the reasons until they fit into a notice, but keeps every guest", () => {
  const obstacles = [{ guest: "db1", why: "x".repeat(400) }];
  const needed = JSON.stringify(obstacles).length + 100;
  const lengths = [needed, needed - 1, needed - 101, 0].map((max) => fitIntoNotice(obstacles, max)[0]?.why.length);
  expect(lengths).toEqual([400, 300, 150, 9]);
});
