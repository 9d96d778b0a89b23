import { describe, expect, test } from "vitest";
import type { OperatorCommand, PromisedGuest } from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

/** Each guest runs on the given host, and may run on any. h1 to h3 vote. */
function steady(placed: Record<string, PromisedGuest[]>) {
  const guests = Object.values(placed).flat();
  const only = (own: PromisedGuest[]) => guests.map((guest) => ({ ...guest, eligible: own.includes(guest) }));
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3", "h4"], guests: only([]) });
  for (const [host, own] of Object.entries(placed)) fleet.setPolicy(only(own), host);
  fleet.advance(15_000);
  fleet.setPolicy(guests);
  fleet.advance(3_000);
  const h4 = fleet.machine("h4");
  h4.actions = [];
  const order = (command: OperatorCommand, host = "h4") => fleet.deliver(host, { kind: "operator", command });
  return {
    fleet,
    h4,
    order,
    shutDownFleet: (terms = {}) => order({ kind: "shutdown", powersOff: false, stamp: fleet.nowMs, ...terms }),
    powerOff: (host = "h4") => order({ kind: "switching-off" }, host),
    db: () => h4.agent?.guest("db"),
  };
}

describe("the claim of a guest that stops in place", () => {
  test.each([
    ["is kept", {}, "fleet", true],
    ["is kept", {}, "host", true],
    ["is kept in gossip mode", { mode: "gossip" }, "fleet", true],
    ["is released in gossip mode", { mode: "gossip" }, "host", false],
    ["is released if it needs a disk fence", { diskFence: "command" }, "fleet", false],
  ] as const)("%s (%j) when the %s shuts down", (_, change, scope, isKept) => {
    const { fleet, h4, shutDownFleet, powerOff } = steady({ h4: [promised("db", change)] });
    (scope === "fleet" ? shutDownFleet : powerOff)();
    fleet.advance(3_000);
    expect([h4.actions, h4.store.has("owned/db")]).toEqual([["shutdown db"], isKept]);
  });

  test("is kept under a hold, even with a disk fence and a drain", () => {
    const { fleet, h4, order, powerOff } = steady({ h4: [promised("db", { diskFence: "command" })] });
    order({ kind: "hold", subject: "guest/db", forMs: 600_000, stamp: fleet.nowMs });
    fleet.advance(2_000);
    order({ kind: "drain" });
    powerOff();
    fleet.advance(3_000);
    expect([fleet.running("db"), h4.store.has("owned/db")]).toEqual([[], true]);
  });
});

test("a gossip claim from before a boot, which other hosts ignore, is renewed before its guest starts", () => {
  const { fleet, h4, shutDownFleet } = steady({ h4: [promised("db", { mode: "gossip" })] });
  shutDownFleet();
  fleet.advance(3_000);
  for (const host of fleet.machines.keys()) fleet.powerOff(host);
  for (const host of fleet.machines.keys()) fleet.powerOn(host);
  fleet.advanceUntil(() => fleet.state("h4", "db") !== "off", 60_000);
  expect(fleet.state("h4", "db")).not.toBe("off");
  expect(h4.store.get("owned/db")).toMatchObject({ value: { inc: 2 } });
});

describe("a drained host that powers off", () => {
  test("hands its guest over", () => {
    const { fleet, order, powerOff } = steady({ h4: [promised("db")] });
    order({ kind: "drain" });
    powerOff();
    fleet.advance(4_000);
    expect(fleet.running("db").join()).toMatch(/^h[123]$/);
  });

  test("stops a guest immediately if no other host can run it", () => {
    const { fleet, order, powerOff, db } = steady({ h4: [promised("db")] });
    for (const host of ["h1", "h2", "h3"]) fleet.setPolicy([promised("db", { eligible: false })], host);
    fleet.advance(3_000);
    order({ kind: "drain" });
    powerOff();
    fleet.advance(1_000);
    expect([fleet.running("db"), db()]).toMatchObject([[], { owned: true, reason: "this host is shutting down" }]);
  });

  test("gives a slow guest its shutdown time, and then still hands it over", () => {
    const { fleet, h4, order, powerOff } = steady({ h4: [promised("db", { shutdownMs: 20_000 })] });
    h4.ignoresShutdown = true;
    order({ kind: "drain" });
    powerOff();
    fleet.advance(19_000);
    expect(fleet.running("db")).toEqual(["h4"]);
    fleet.advance(5_000);
    expect(fleet.running("db").join()).toMatch(/^h[123]$/);
  });
});

describe("a paused guest", () => {
  test("is resumed, so that it can shut down cleanly", () => {
    const { fleet, h4, shutDownFleet } = steady({ h4: [promised("db")], h1: [promised("web", { after: ["db"] })] });
    shutDownFleet();
    fleet.advance(100);
    fleet.pauseByDeadMan("h4", "db");
    fleet.advance(3_000);
    expect(h4.actions).toEqual(["resume db", "shutdown db"]);
  });

  test("is not resumed if policy wants it suspended", () => {
    const { fleet, h4, shutDownFleet } = steady({ h4: [promised("db", { wanted: "suspended" })] });
    shutDownFleet();
    fleet.advance(3_000);
    expect(h4.actions).toEqual(["destroy db"]);
  });
});

describe("a guest that another depends on", () => {
  const web = promised("web", { after: ["db"] });

  test.each([
    ["waits for one on its own host", "h4", [], ["h4"]],
    ["waits for one on a host that also powers off", "h1", ["h1"], ["h4"]],
    ["does not wait for one on a host that stays", "h1", [], []],
  ])("%s", (_, host, others, runsOn) => {
    const { fleet, powerOff } = steady(
      host === "h4" ? { h4: [promised("db"), web] } : { h4: [promised("db")], h1: [web] },
    );
    fleet.machine(host).ignoresShutdown = true;
    for (const other of others) powerOff(other);
    fleet.advance(1_000);
    powerOff();
    fleet.advance(3_000);
    expect(fleet.running("db")).toEqual(runsOn);
    expect(fleet.machine("h4").actions.includes("shutdown db")).toBe(runsOn.length === 0);
  });

  test("says what it waits for, and stops as soon as that is off", () => {
    const { fleet, shutDownFleet, db } = steady({ h4: [promised("db")], h1: [web] });
    shutDownFleet();
    fleet.advance(300);
    expect(db()?.reason).toBe("the fleet is shutting down; waiting for web to stop first (depends_on)");
    expect(fleet.advanceUntil(() => fleet.running("db").length === 0, 30_000)).toBeLessThan(2_000);
  });

  test("begins to stop halfway to a short deadline, at which its dependent is destroyed", () => {
    const { fleet, shutDownFleet } = steady({ h4: [promised("db")], h1: [web] });
    fleet.machine("h1").ignoresShutdown = true;
    shutDownFleet({ withinMs: 20_000 });
    const running = [9_000, 2_000, 10_000].map((ms) => {
      fleet.advance(ms);
      return ["db", "web"].filter((guest) => fleet.running(guest).length > 0);
    });
    expect(running).toEqual([["db", "web"], ["web"], []]);
  });
});

test("a migration that outlasts a drain's time is canceled before the guest is stopped", () => {
  const { fleet, h4, order, powerOff, db } = steady({ h4: [promised("db", { movable: true })] });
  h4.hanging.add("move").add("cancel-move");
  order({ kind: "drain" });
  powerOff();
  fleet.advance(9_000);
  expect(h4.actions).toEqual(["move db"]);
  fleet.advance(1_500);
  expect([h4.actions, db()?.phase]).toEqual([["move db", "cancel-move db"], "moving"]);
});
