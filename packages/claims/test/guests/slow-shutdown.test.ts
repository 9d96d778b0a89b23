import { expect, test } from "vitest";
import type { OperatorCommand, PromisedGuest } from "../../src/index.ts";
import { productionRules } from "../../src/testing.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

/** The guest never powers itself off. `writes` says whether it writes at a time since the order. */
function ordered(writes: (seconds: number) => boolean | undefined, own: Partial<PromisedGuest> = {}, rules = {}) {
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests: [promised("db", own)], rules });
  fleet.advanceUntil(() => fleet.running("db").length === 1, 10_000);
  fleet.advance(12_000);
  const [owner = ""] = fleet.running("db");
  const [machine, sinceMs] = [fleet.machine(owner), fleet.nowMs];
  const seconds = () => (fleet.nowMs - sinceMs) / 1_000;
  let bytes = 0;
  machine.ignoresShutdown = true;
  machine.writtenBytes = () => (writes(seconds()) === undefined ? undefined : writes(seconds()) ? ++bytes : bytes);
  const order = (command: OperatorCommand) => fleet.deliver(owner, { kind: "operator", command });
  order({ kind: "drain" });
  const offAfter = () => {
    fleet.advanceUntil(() => !fleet.running("db").includes(owner), 2_000_000);
    return 10 * Math.round(seconds() / 10);
  };
  return { fleet, owner, order, offAfter };
}

test.each([
  ["never writes, as the first reading after a minute shows,", () => false, 70],
  ["has no write counter", () => undefined, 60],
  ["writes for 5 minutes", (at: number) => at < 305, 330],
  ["writes only just before the usual end", (at: number) => at > 55 && at < 65, 90],
  ["writes every 30 s for 2 minutes", (at: number) => at < 125 && (at + 5) % 30 < 10, 150],
  ["loses its counter after 2 minutes", (at: number) => at < 125 || undefined, 170],
  ["never stops writing", () => true, 1_800],
])("a guest that %s is powered off in time", (_, writes, expected) => {
  expect(ordered(writes).offAfter()).toBe(expected);
});

test("without its rule, a guest is powered off while it writes", () => {
  const shutdown = { ...productionRules.shutdown, awaitsWrites: () => false };
  expect(ordered(() => true, {}, { shutdown }).offAfter()).toBe(60);
});

test("a configured timeout is not extended", () => {
  expect(ordered(() => true, { shutdownMs: 60_000 }).offAfter()).toBe(60);
});

test.each([
  ["its host's power-off", { kind: "switching-off" }],
  ["the fleet's shutdown", { kind: "shutdown", powersOff: false, stamp: 1_000_000 }],
] as const)("a guest that still writes gets another 60 s from %s", (_, command) => {
  const { fleet, order, offAfter } = ordered(() => true);
  fleet.advance(200_000);
  order(command);
  expect(offAfter()).toBe(260);
});

test("the guest's host says why it waits", () => {
  const { fleet, owner } = ordered(() => true);
  fleet.advance(100_000);
  expect(fleet.view(owner)?.guests[0]?.reason).toMatch(/not powered off while it still writes/);
});
