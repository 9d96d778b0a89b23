import { expect, test } from "vitest";
import { Outbox } from "../../src/base/outbox.ts";
import { fittingStops, type StopOrder } from "../../src/formats/hold-messages.ts";
import type { DurableRecord } from "../../src/formats/records.ts";
import { StopOrders } from "../../src/hold/stop-orders.ts";
import { productionRules } from "../../src/testing.ts";

const at = (ms: number) => ({ bootMs: ms, monoMs: ms });
const order = (guest: string, serial: number, remainingMs?: number): StopOrder => ({
  guest,
  serial,
  by: "ann",
  ...(remainingMs !== undefined && { remainingMs }),
});
/** Orders of 200 bytes each, so that 100 fill a message. */
const many = (prefix: string, count: number, remainingMs?: number) =>
  Array.from({ length: count }, (_, n) => order(`${prefix}${n}`.padEnd(118), 1_000 - n, remainingMs));

function copyOf(orders: readonly StopOrder[], durable: readonly DurableRecord[] = []) {
  const outbox = new Outbox({ rules: productionRules });
  const stops = new StopOrders({ outbox }, durable, at(0));
  stops.merge(orders, at(0));
  return { stops, take: () => outbox.take(undefined) };
}

test.each<[string, StopOrder, StopOrder, boolean]>([
  ["a higher serial", order("g", 5, 0), order("g", 6), true],
  ["a lower serial", order("g", 5), order("g", 4, 0), false],
  ["the end of the same stop", order("g", 5, 1_000), order("g", 5, 0), true],
  ["a stop that has ended here", order("g", 5, 0), order("g", 5, 1_000), false],
  ["the same end", order("g", 5, 0), order("g", 5, 0), false],
  ["a much shorter time", order("g", 5, 9_000), order("g", 5, 6_999), true],
  ["a slightly shorter time", order("g", 5, 9_000), order("g", 5, 7_000), false],
])("%s: %j is replaced by %j: %s", (_, own, other, replaces) => {
  const { stops, take } = copyOf([own]);
  const winner = replaces ? other : own;
  take();
  expect(stops.latest("g", other, at(0))).toEqual(winner);
  stops.merge([other], at(0));
  expect([stops.list(at(0)), take().persist.length]).toEqual([[winner], Number(replaces)]);
  expect(copyOf([own, other]).stops.list(at(0))).toEqual([winner]);
});

test("a timed stop is persisted every minute, ends on time, and is logged when it begins and ends", () => {
  const { stops, take } = copyOf([order("g", 0, 90_000), order("lifted", 1, 0)]);
  expect(take().notes.map(({ code }) => code)).toEqual(["STOP_BEGINS"]);
  stops.tick(at(59_999));
  expect([take().persist, stops.forMessage().stops?.[0]]).toEqual([[], order("g", 0, 30_001)]);
  stops.tick(at(60_000));
  expect(take().persist).toEqual([{ kind: "stops", value: [order("g", 0, 30_000), order("lifted", 1, 0)] }]);
  stops.merge([order("g", 0, 20_000)], at(60_000));
  expect([stops.stoppedBy("g"), stops.nextMs, take().notes]).toEqual(["ann", 80_000, []]);
  stops.tick(at(80_000));
  expect([stops.stoppedBy("g"), stops.nextMs]).toEqual([undefined, Number.POSITIVE_INFINITY]);
  stops.merge([order("g", 2, 0)], at(80_000));
  expect(take().notes.map(({ code }) => code)).toEqual(["STOP_ENDS"]);
});

test("messages carry the newest stops and lifts, and the others are left to adverts", () => {
  const [inForce, lifts] = [many("s", 100), many("l", 101, 0)];
  const { stops } = copyOf([...lifts, ...inForce]);
  expect(stops.forMessage().stops).toEqual([...inForce, ...lifts.slice(0, 100)]);
  expect([...stops.takeChangedAdverts()]).toEqual([lifts[100]?.guest]);
  stops.merge([order("new", 2_000)], at(0));
  const displaced = inForce[99]?.guest ?? "";
  expect([...stops.takeChangedAdverts()]).toEqual([displaced]);
  expect([stops.overflow(displaced), stops.overflow("new"), stops.highestSerial]).toEqual([
    inForce[99],
    undefined,
    2_000,
  ]);
  expect(stops.takeChangedAdverts().size).toBe(0);
});

test("the advert of a timed stop is renewed every minute", () => {
  const { stops } = copyOf([...many("s", 100), order("old", 1, 600_000)]);
  stops.takeChangedAdverts();
  stops.tick(at(60_000));
  expect([[...stops.takeChangedAdverts()], stops.overflow("old")]).toEqual([["old"], order("old", 1, 540_000)]);
});

test("the stored list has every stop for an older release, and a restart loses no lift", () => {
  const [inForce, lifts] = [many("s", 101), many("l", 101, 0)];
  const { persist } = copyOf([...inForce, ...lifts]).take();
  const value = [...inForce, ...lifts.slice(0, 100)];
  expect(persist).toEqual([{ kind: "stops", value, olderLifts: lifts.slice(100) }]);
  const { stops } = copyOf([], persist);
  expect([stops.list(at(0)), stops.takeChangedAdverts().size]).toEqual([[...inForce, ...lifts], 2]);
});

test("a reply adds the older lifts that the request lacks", () => {
  const { stops } = copyOf([
    ...many("s", 100),
    ...many("l", 100, 0),
    order("a", 2, 0),
    order("b", 2, 0),
    order("c", 2),
  ]);
  const reply = stops.forReply([order("a", 1), order("b", 2, 0), order("c", 2)], at(0));
  expect(reply.stops?.slice(200)).toEqual([order("a", 2, 0)]);
  expect(copyOf([]).stops.forReply(undefined, at(0))).toEqual({});
});

test("a sender is up to date only if its orders have the same serials, and the same ones are lifted", () => {
  const { stops } = copyOf([order("a", 2, 0), order("b", 3)]);
  expect(stops.isKnownFrom([order("a", 2, 0), order("b", 3), order("c", 1)])).toBe(true);
  for (const other of [order("a", 2, 5), order("a", 1, 0), order("c", 2, 0)])
    expect(stops.isKnownFrom([other, order("b", 3)])).toBe(false);
});

test("forgetting a guest changes the version only if the guest had an order", () => {
  const { stops, take } = copyOf([], [{ kind: "stops", value: [order("g", 1)] }]);
  stops.forget([{ guest: "other" }], at(0));
  expect([stops.version, take().persist]).toEqual([0, []]);
  stops.forget([{ guest: "g" }], at(0));
  expect([stops.version, stops.isEmpty, take().persist]).toEqual([1, false, [{ kind: "stops", value: [] }]]);
});

test("orders that fill the space exactly still fit", () => {
  expect([400, 399].map((bytes) => fittingStops(many("s", 3), bytes).length)).toEqual([2, 1]);
});

test("the last serial of a guest includes a command that no quorum has confirmed, until the guest is forgotten", () => {
  const { stops } = copyOf([order("g", 5)]);
  expect([stops.lastSerial("g"), stops.lastSerial("other")]).toEqual([5, undefined]);
  stops.noteCommand(order("g", 8));
  stops.noteCommand(order("g", 7));
  expect(stops.lastSerial("g")).toBe(8);
  stops.forget([{ guest: "g" }], at(0));
  expect(stops.lastSerial("g")).toBeUndefined();
});
