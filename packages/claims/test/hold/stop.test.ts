/** Stop orders keep a guest off even when hosts miss the order. Each weakened rule shows that its test can fail. */
import { expect, test } from "vitest";
import { fittingStops } from "../../src/formats/hold-messages.ts";
import { applyRecord } from "../../src/formats/records.ts";
import { decodeRegister, encodeRegister, type HostId } from "../../src/index.ts";
import type { Rules } from "../../src/rules/rules.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { configuration, promised } from "../support/small-machine.ts";

/** The guest runs on h4, and only h5 could take over. h1 to h3 vote. */
function steady(rules: Partial<Rules> = {}) {
  const hosts = ["h1", "h2", "h3", "h4", "h5", "h6"];
  const fleet = new SmallFleet({ hosts, rules, guests: [promised("g", { eligible: false, classMatch: false })] });
  applyRecord(fleet.machine("h6").store, { kind: "voter-disk", value: { voter: "disk-h6" } });
  fleet.startAgent("h6");
  fleet.setPolicy([promised("g")], "h4");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 30_000);
  fleet.setPolicy([promised("g")], "h5");
  fleet.advance(5_000);
  const order = (host: HostId, forMs?: number) => {
    const command = { kind: "stop", guest: "g", by: "ann", stamp: fleet.nowMs } as const;
    fleet.deliver(host, { kind: "operator", command: { ...command, ...(forMs !== undefined && { forMs }) } });
  };
  return { fleet, order };
}

function dropStopField(fleet: SmallFleet, host: HostId): void {
  const { store } = fleet.machine(host);
  const record = store.get("voter-register/g");
  if (record?.kind !== "voter-register" || record.value?.value === undefined) throw new Error("g has no register");
  const { value } = record.value;
  applyRecord(store, {
    ...record,
    value: { ...record.value, value: encodeRegister({ ...decodeRegister("g", value), stop: undefined }) },
  });
  fleet.startAgent(host);
}

/** Whether h5, which finds the stop order neither in a message nor in the register, ever starts the guest. */
function startsOnUninformedHost(rules: Partial<Rules>, changesVoters: boolean): boolean {
  const { fleet, order } = steady(rules);
  fleet.drop = (from, to, { kind }) =>
    kind.startsWith("hold") && [from, to].some((host) => ["h5", "h6"].includes(host));
  order("h1");
  fleet.advanceUntil(() => fleet.view("h1")?.stops?.[0]?.isConfirmed === true, 1_000);
  fleet.powerOff("h4");
  fleet.advance(100);
  // Older releases drop the order whenever they write the register.
  for (const host of ["h1", "h2", "h3"]) dropStopField(fleet, host);
  if (changesVoters) {
    fleet.deliver("h6", { kind: "operator", command: { kind: "change-voters", voters: configuration(["h6"]).voters } });
    fleet.advanceUntil(() => fleet.view("h5")?.config.number === 2, 30_000);
  }
  fleet.advance(40_000);
  expect(fleet.view("h5")?.stops).toBeUndefined();
  return fleet.machine("h5").actions.includes("start-paused g");
}

test("the voters refuse the claim of a host that has missed the stop", () => {
  expect(startsOnUninformedHost({}, false)).toBe(false);
  expect(startsOnUninformedHost({ mayClaimStopped: () => true }, false)).toBe(true);
});

test("new voters that missed the stop also refuse the claim of a host that missed it", () => {
  expect(startsOnUninformedHost({}, true)).toBe(false);
  expect(startsOnUninformedHost({ learnsStopsFrom: (kind) => kind.startsWith("hold") }, true)).toBe(true);
});

/** Returns whether a stop counts as confirmed while only one voter has it, and once all have it. */
function confirmations(rules: Partial<Rules>) {
  const { fleet, order } = steady(rules);
  fleet.drop = (_from, to, { kind }) => kind.startsWith("hold") && to !== "h1";
  order("h1");
  fleet.advance(3_000);
  const alone = fleet.view("h1")?.stops?.[0]?.isConfirmed;
  fleet.drop = () => false;
  fleet.advance(3_000);
  return [alone, fleet.view("h1")?.stops?.[0]?.isConfirmed];
}

test("a stop is confirmed only once a majority has it", () => {
  expect(confirmations({})).toEqual([false, true]);
  expect(confirmations({ isStopConfirmed: () => true })).toEqual([true, true]);
});

test("a stop shuts the guest down cleanly, and survives a new policy and the restart of every agent", () => {
  const { fleet, order } = steady();
  order("h6");
  fleet.advanceUntil(() => fleet.state("h4", "g") === "off", 3_000);
  expect(fleet.machine("h4").actions.at(-1)).toBe("shutdown g");
  for (const host of fleet.machines.keys()) fleet.stopAgent(host);
  for (const host of fleet.machines.keys()) fleet.startAgent(host);
  fleet.setPolicy([promised("g", { definition: "new" })]);
  fleet.advance(20_000, () => expect(fleet.running("g")).toEqual([]));
  expect(fleet.view("h5")?.guests).toMatchObject([{ stoppedBy: "ann", reason: "it is stopped by ann" }]);
});

test("a host that was off when the stop was lifted does not bring it back", () => {
  const { fleet, order } = steady();
  order("h6");
  fleet.advance(5_000);
  fleet.powerOff("h6");
  order("h2", 0);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
  fleet.powerOn("h6");
  fleet.advance(20_000, () => expect(fleet.running("g")).toHaveLength(1));
  expect(fleet.view("h6")?.stops).toMatchObject([{ remainingMs: 0 }]);
});

/** Whether a guest stays off after it has ended for this cause. */
function staysOffAfter(
  cause: "shutdown" | "crashed" | "destroyed",
  { isTagged = true, wasAsked = false, otherStops = 0 } = {},
  rules: Partial<Rules> = {},
) {
  const fleet = new SmallFleet({ hosts: ["h1"], rules, guests: [promised("g", isTagged ? { staysOff: true } : {})] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
  fleet.advance(10_000);
  for (let at = 0; at < otherStops; at += 1)
    fleet.deliver("h1", {
      kind: "operator",
      command: { kind: "stop", guest: `${at}`.padEnd(120), by: "ann", stamp: 1 },
    });
  if (wasAsked) {
    fleet.machine("h1").hanging.add("shutdown");
    for (const forMs of [60_000, 0]) {
      fleet.deliver("h1", { kind: "operator", command: { kind: "stop", guest: "g", by: "ann", forMs, stamp: 1 } });
      fleet.advance(10);
    }
  }
  fleet.machine("h1").domains.delete("g");
  fleet.deliver("h1", { kind: "observed", guests: [{ guest: "g", uuid: "uuid-g", state: "off", cause }] });
  fleet.advance(70_000);
  expect(fleet.view("h1")?.stops?.filter(({ guest }) => guest !== "g") ?? []).toHaveLength(otherStops);
  return { runs: fleet.running("g").length === 1, by: fleet.view("h1")?.guests[0]?.stoppedBy };
}

test("only an unrequested shutdown from inside a guest with on_shutdown=stop counts as a stop", () => {
  const restarted = { runs: true, by: undefined };
  expect(staysOffAfter("shutdown")).toEqual({ runs: false, by: "the guest itself" });
  expect(staysOffAfter("shutdown", { isTagged: false })).toEqual(restarted);
  expect(staysOffAfter("shutdown", { wasAsked: true })).toEqual(restarted);
  expect(staysOffAfter("crashed")).toEqual(restarted);
  expect(staysOffAfter("destroyed")).toEqual(restarted);
});

test("isOwnShutdown needs both its check of the cause and its check for a request from Berth", () => {
  const ignoresRequest = { isOwnShutdown: (cause: string | undefined) => cause === "shutdown" };
  const ignoresCause = { isOwnShutdown: (_cause: string | undefined, wasAsked: boolean) => !wasAsked };
  expect(staysOffAfter("shutdown", { wasAsked: true }, ignoresRequest).runs).toBe(false);
  expect(staysOffAfter("crashed", {}, ignoresCause).runs).toBe(false);
});

test("when stops exceed one message, a guest with on_shutdown=stop that shuts down stays off, and no other stop is dropped", () => {
  expect(staysOffAfter("shutdown", { otherStops: 100 })).toEqual({ runs: false, by: "the guest itself" });
});

test("the stop orders of one message are limited by their size in bytes", () => {
  const stops = (count: number, guest: string) => Array.from({ length: count }, () => ({ guest, by: "root" }));
  expect(fittingStops(stops(200, "web-frontend-12"))).toHaveLength(200);
  expect(fittingStops(stops(30, "語".repeat(256))).length).toBeLessThan(30);
});
