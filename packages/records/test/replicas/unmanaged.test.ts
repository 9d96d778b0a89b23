import { expect, test } from "vitest";
import { replicaHost } from "./replica-host.ts";

function unmanaged(pair: Parameters<typeof replicaHost>[0], reading: object = {}) {
  const host = replicaHost(pair);
  host.observe({ isUnmanaged: true, isPrimary: true, linkTimeoutMs: 5_000, ...reading });
  return { ...host, start: () => host.finish(host.startUnfenced()) };
}

test.each([
  [{ only: "h1" }, {}, "the data is on h1"],
  [{ only: "h1" }, { hasQuorum: true }, "the data is on h1"],
  [{}, {}, "is not in sync with its peer, and Berth does not manage it"],
  [{}, { hasQuorum: false, isPeerInSync: true }, "has no quorum"],
  [{}, { hasQuorum: true, isUpToDate: false }, "may be out of date"],
  [{}, { isPeerInSync: true, linkTimeoutMs: 60_000 }, "too long to notice"],
])("a failover with the record %j and the reading %j needs accept-data", (pair, reading, why) => {
  const host = unmanaged(pair, reading);
  const before = host.recorded();
  host.keeper.tick();
  expect(host.start).toThrow(why);
  expect(host.recorded()).toBe(before);
  host.state.waiver = "ops accepted other data";
  expect(host.start).not.toThrow();
});

test.each([
  [{ isPeerInSync: true }, 8_000],
  [{ hasQuorum: true }, 8_000],
  [{ hasQuorum: true, isPrimary: false }, 0],
])("a failover with the reading %j starts after %i ms", (reading, ms) => {
  const host = unmanaged({ isUnverified: true }, reading);
  host.start();
  expect(host.timers.nowMs()).toBe(ms);
});

test("a start is refused on a replica that appears in sync only until its link times out", () => {
  const host = unmanaged({}, { isPeerInSync: true });
  host.timers.after(5_000, () => host.observe({ isPeerInSync: false }));
  expect(host.start).toThrow("may be out of date");
});

test("a guest restarts without its peer where it last ran", () => {
  const host = unmanaged({ isUnverified: true });
  host.setRecord({ ...host.records.get("db"), ...{ host: "h2", epoch: 2, applied: true } });
  host.start();
  expect(host.recorded()).toMatchObject([{ only: "h2" }]);
});

test("an unmanaged pair is recorded as unverified, because the peer's own settings may look safe", () => {
  const host = unmanaged({});
  host.runs({ isPeerInSync: true });
  host.keeper.tick();
  expect(host.recorded()).toMatchObject([{ isUnverified: true }]);
});

test("the host warns once when a running guest leaves policy", () => {
  const host = replicaHost({});
  host.runs({ isPeerInSync: true });
  host.state.promised.clear();
  for (const _ of [1, 2]) host.keeper.tick();
  expect(host.logged).toMatchObject([{ text: expect.stringContaining("it hangs if DRBD loses its peer") }]);
});

test("the warning is repeated if the guest leaves policy a second time", () => {
  const host = replicaHost({});
  host.runs({ isPeerInSync: true });
  for (const change of ["delete", "add", "delete"] as const) {
    host.state.promised[change]("db");
    host.keeper.tick();
  }
  expect(host.logged).toHaveLength(2);
});
