/** A fleet whose registers contain what no release up to this one writes. */
import { expect, test } from "vitest";
import { applyRecord } from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3"];

/** Runs `g` on h1, and restarts all agents with an edited register. */
function withEdited(register: string, edit: (runId: string) => string) {
  const fleet = new SmallFleet({ hosts, guests: [promised("g", { eligible: false })] });
  fleet.setPolicy([promised("g")], "h1");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 30_000);
  fleet.setPolicy([promised("g")]);
  const stored = (host: string) => {
    const record = fleet.machine(host).store.get(`voter-register/${register}`);
    if (record?.kind !== "voter-register" || !record.value?.value) throw new Error(`${host} lacks ${register}`);
    return { ...record.value, value: record.value.value };
  };
  const rewrite = (host: string) => {
    const { value, ...ballots } = stored(host);
    const edited = { ...ballots, value: { ...value, runId: edit(value.runId) } };
    applyRecord(fleet.machine(host).store, { kind: "voter-register", guest: register, value: edited });
    fleet.startAgent(host);
  };
  return { fleet, rewrite, runId: () => stored("h2").value.runId };
}

test("an unreadable stop ends no run, and keeps the guest off after a failover until it is started", () => {
  const { fleet, rewrite } = withEdited("g", (runId) => `${runId}\t!2.later@0`);
  hosts.forEach(rewrite);
  fleet.advance(70_000, () => expect(fleet.running("g")).toEqual(["h1"]));
  fleet.powerOff("h1");
  fleet.advance(30_000, () => expect(fleet.running("g")).toEqual([]));
  expect(fleet.view("h2")?.guests[0]?.stoppedBy).toBe("an order that this release cannot read");
  fleet.deliver("h2", { kind: "operator", command: { kind: "stop", guest: "g", by: "ann", stamp: 1, forMs: 0 } });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 30_000);
});

test("an unknown part survives the owner's refresh and another host's order, and ends with the claim", () => {
  const { fleet, rewrite, runId } = withEdited("g", (text) => `${text}\t?later@0`);
  hosts.forEach(rewrite);
  fleet.advance(70_000);
  fleet.deliver("h2", { kind: "operator", command: { kind: "stop", guest: "g", by: "ann", stamp: 1, forMs: 0 } });
  fleet.advance(1_000);
  expect(runId().split("\t").slice(1)).toEqual(["?later@0", "!1.1.0.ann@0"]);
  fleet.powerOff("h1");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 30_000);
  expect(runId()).not.toContain("later");
});

test("a UUID whose register names no guest stays with its owner until that host is fenced", () => {
  const { fleet, rewrite } = withEdited("uuid/uuid-g", () => "garbage");
  ["h2", "h3"].forEach(rewrite);
  fleet.drop = (from, _to, { kind }) => from === "h1" && kind.startsWith("prepare");
  fleet.setPolicy([], "h3");
  fleet.setPolicy([promised("twin", { uuid: "uuid-g", placementKey: "h2" })], "h2");
  fleet.advance(30_000, () => expect(fleet.running("twin")).toEqual([]));
  fleet.powerOff("h1");
  fleet.advanceUntil(() => fleet.running("twin").length === 1, 30_000);
});
