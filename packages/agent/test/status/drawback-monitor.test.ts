import { expect, test } from "vitest";
import { DrawbackMonitor, evidenceMs } from "../../src/status/health/drawback-monitor.ts";

function setUp() {
  const state = { bootMs: 0, owner: "h1", submitted: [] as { host: string; weight: number }[] };
  const monitor = new DrawbackMonitor({
    clock: { now: () => state },
    network: { self: "h1", broadcastNotice: () => {} },
    domains: { byName: new Map() },
    ownership: { guest: () => ({ claim: state }) },
    protocol: { handle: ({ drawbacks }: { drawbacks: unknown }) => Object.assign(state, { submitted: drawbacks }) },
    guestNetworks: { guestsByDevice: () => new Map() },
  } as never);
  const after = (change: object) => {
    Object.assign(state, change);
    monitor.tick();
    return state.submitted.map(({ host, weight }) => `${host} ${weight}`);
  };
  return { monitor, after };
}

test("failures add up and expire, also those that a dead host has reported", () => {
  const { monitor, after } = setUp();
  monitor.onFailure("web", "h2", "it failed");
  monitor.onFailure("web", "h2", "it failed again");
  monitor.handlers.drawbacks?.("h3", {
    kind: "drawbacks",
    version: 1,
    failures: [{ guest: "web", host: "h3", why: "", weight: 1 }],
    uses: [],
    unlinked: [],
  });
  expect(after({ bootMs: evidenceMs - 1 })).toEqual(["h2 2", "h3 1"]);
  expect(after({ bootMs: evidenceMs })).toEqual([]);
});

test("a failure is forgotten once the guest has reached that host", () => {
  const { monitor, after } = setUp();
  monitor.onFailure("web", "h2", "it failed");
  expect([after({ owner: "h3" }), after({ owner: "h2" })]).toEqual([["h2 1"], []]);
});
