import { expect, it } from "vitest";
import { AddressStates, BreakHistory } from "../../src/paths/path-history.ts";

const stateAt = (states: AddressStates, nowMs: number) => states.statuses("h2", nowMs).map(({ state }) => state);

it("reports an address as lost only if it has worked before and has been down for 5 s", () => {
  const states = new AddressStates();
  states.set("worked", true, 0);
  for (const nowMs of [1_000, 4_000]) for (const address of ["worked", "never"]) states.set(address, false, nowMs);
  expect(stateAt(states, 5_999)).toEqual(["down", "down"]);
  expect(stateAt(states, 6_000)).toEqual(["lost", "down"]);
});

it("restarts an address's grace period after the peer reconnects", () => {
  const states = new AddressStates();
  states.set("a", true, 0);
  states.set("a", false, 0);
  states.reset();
  states.set("a", false, 60_000);
  expect([stateAt(states, 61_000), stateAt(states, 65_000)]).toEqual([["down"], ["lost"]]);
});

it("counts an address as having worked if either agent recorded that", () => {
  const states = new AddressStates();
  states.adopt([{ address: "a", isUp: true, hasWorked: true }], 0);
  const down = [
    { address: "a", isUp: false, hasWorked: false },
    { address: "b", isUp: false, hasWorked: true },
  ];
  states.adopt(down, 0);
  expect(stateAt(states, 5_000)).toEqual(["lost", "lost"]);
});

it("reports a link as flapping after four breaks in ten minutes, unless the peer restarted", () => {
  const history = new BreakHistory();
  history.onHello(1);
  for (const minute of [0, 1, 2]) history.add("192.0.2.2", minute * 60_000);
  history.add("198.51.100.2", 120_000);
  expect(history.flapping(180_000)).toEqual([]);
  history.add("192.0.2.2", 180_000);
  history.onHello(1);
  expect(history.flapping(180_000)).toMatchObject([{ address: "192.0.2.2", count: 4 }]);
  expect(history.flapping(600_000)).toEqual([]);
  history.onHello(2);
  expect(history.flapping(180_000)).toEqual([]);
});
