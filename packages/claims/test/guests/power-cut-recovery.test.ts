import { expect, test } from "vitest";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3"];

function allOff(change: Parameters<typeof promised>[1] = {}) {
  const fleet = new SmallFleet({ hosts, guests: [promised("g", change)] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.advance(2_000);
  const owner = fleet.running("g")[0] ?? "";
  for (const host of hosts) fleet.powerOff(host);
  fleet.advance(5_000);
  return { fleet, owner, others: hosts.filter((host) => host !== owner) };
}

test("a guest starts on another host if its owner boots first without a valid policy", () => {
  const { fleet, owner, others } = allOff();
  fleet.machine(owner).policy = undefined;
  fleet.powerOn(owner);
  // The first host to ask learns of the old claim from a voter in quarantine. By then no voter lists the owner as late.
  fleet.drop = (from, _to, { kind }) => kind === "prepare-reply" && from === owner && fleet.nowMs < startedMs + 8_000;
  const startedMs = fleet.nowMs;
  for (const host of others) {
    fleet.powerOn(host);
    fleet.advance(3_000);
  }
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
  expect(others).toContain(fleet.running("g")[0]);
});

test("a guest in gossip mode starts on another host if its owner boots first without a valid policy", () => {
  const { fleet, owner, others } = allOff({ mode: "gossip" });
  fleet.machine(owner).policy = undefined;
  for (const host of [owner, ...others]) fleet.powerOn(host);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 60_000);
  expect(others).toContain(fleet.running("g")[0]);
});

test.each(["first", "last"])("a guest runs again if its owner boots %s with an empty disk", (when) => {
  const { fleet, owner, others } = allOff();
  fleet.machine(owner).store.clear();
  for (const host of when === "first" ? [owner, ...others] : [...others, owner]) {
    fleet.powerOn(host);
    fleet.advance(2_000);
  }
  fleet.advanceUntil(() => fleet.running("g").length === 1, 30_000);
  fleet.advance(10_000, () => expect(fleet.running("g")).toHaveLength(1));
});

test("a cordoned owner that is back gets its guest, although another host reads the register first", () => {
  const { fleet, owner, others } = allOff();
  let heldUntilMs = Number.POSITIVE_INFINITY;
  fleet.drop = (from, _to, { kind }) => {
    if (kind === "prepare" && from !== owner) heldUntilMs = Math.min(heldUntilMs, fleet.nowMs + 200);
    return kind === "prepare" && from === owner && fleet.nowMs < heldUntilMs;
  };
  fleet.powerOn(owner);
  fleet.deliver(owner, { kind: "operator", command: { kind: "cordon" } });
  fleet.advance(1_000);
  for (const host of others) fleet.powerOn(host);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 30_000);
  expect(fleet.running("g")).toEqual([owner]);
});
