import { expect, it } from "vitest";
import { obstacleOf, type Shortfall } from "../../src/readiness/verdict.ts";
import { disk, record } from "../start/fixtures.ts";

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
    data: { why: data, isUnknown: false },
    shortfalls: [missing("/top", { disk: "vda" })],
  };
  expect(obstacleOf(found)).toEqual({ guest: "db1", why: data, kind: "local-data" });
  const shared = record({ disks: [disk("/top", { shared: true })] });
  expect(obstacleOf({ ...found, record: shared })).toEqual({ guest: "db1", why: data });
  const noPool = missing("tank/a", { disk: "vda", lacksPool: true });
  expect(obstacleOf({ ...found, shortfalls: [noPool] })).not.toHaveProperty("kind");
  const shortfalls = [...found.shortfalls, missing("/a.iso")];
  expect(obstacleOf({ ...found, shortfalls })).toEqual({ guest: "db1", why: `${data}; /a.iso is missing` });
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
