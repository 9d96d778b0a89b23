import { expect, test } from "vitest";
import type { GossipEntry, HostId } from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

/** Each guest has run on h1 since the start, and on h2 since h2 was partitioned. */
function split(names: readonly string[] = ["g"]): SmallFleet {
  const guests = names.map((name) => promised(name, { mode: "gossip", onIsolated: { kind: "run" }, memoryKib: 1 }));
  const fleet = new SmallFleet({ hosts: ["h1", "h2"], voters: ["h1"], guests, off: ["h2"] });
  fleet.advanceUntil(() => names.every((name) => fleet.running(name).length === 1), 60_000);
  fleet.powerOn("h2");
  fleet.advance(10_000);
  fleet.machine("h2").isPartitioned = true;
  fleet.advanceUntil(() => names.every((name) => fleet.running(name).length === 2), 60_000);
  return fleet;
}

function heal(fleet: SmallFleet): void {
  fleet.machine("h2").isPartitioned = false;
  fleet.deliver("h1", { kind: "peer-connected", host: "h2" });
  fleet.deliver("h2", { kind: "peer-connected", host: "h1" });
}

/** Removes the matching tags from the host adverts that a host sends. */
function stripTags(fleet: SmallFleet, host: HostId, prefix: string): void {
  const strip = ({ body, ...entry }: GossipEntry): GossipEntry => ({
    ...entry,
    body: body?.kind === "host" ? { ...body, matches: body.matches.filter((tag) => !tag.startsWith(prefix)) } : body,
  });
  fleet.drop = (from, to, message) => {
    if (from !== host || message.kind !== "gossip-push") return false;
    const stripped = { ...message, entries: message.entries.map(strip) };
    fleet.at(5, () => fleet.deliver(to, { kind: "message", from, message: stripped }));
    return true;
  };
}

test("the outranked copy ends as soon as the other host has answered", () => {
  const fleet = split();
  heal(fleet);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 1_200);
  fleet.advanceUntil(() => fleet.state("h2", "g") === "off", 500);
  expect(fleet.running("g")).toEqual(["h1"]);
});

test("a running copy does not yield to a host that is heard but does not answer", () => {
  const fleet = split();
  stripTags(fleet, "h1", "~answer=");
  heal(fleet);
  fleet.advance(30_000);
  expect(fleet.running("g")).toEqual(["h1", "h2"]);
  fleet.drop = () => false;
  fleet.advanceUntil(() => fleet.running("g").length === 1, 15_000);
  expect(fleet.running("g")).toEqual(["h1"]);
});

test("a copy yields to an older release, which never answers, after that host has had time to update its adverts", () => {
  const fleet = split();
  stripTags(fleet, "h1", "~answer");
  heal(fleet);
  fleet.advance(1_400);
  expect(fleet.running("g")).toEqual(["h1", "h2"]);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 3_000);
  expect(fleet.running("g")).toEqual(["h1"]);
});

test("more duplicates than one advert can answer all end, and their answers are withdrawn", () => {
  const names = Array.from({ length: 80 }, (_, index) => `g${index}`);
  const fleet = split(names);
  heal(fleet);
  fleet.advanceUntil(() => names.every((name) => fleet.state("h2", name) === "off"), 3_000);
  fleet.advance(1_000);
  expect(names.filter((name) => fleet.state("h1", name) !== "running")).toEqual([]);
  const entries = fleet.machine("h1").agent?.gossipEntries(fleet.now()) ?? [];
  const tags = entries.flatMap(({ entry: { body } }) => (body?.kind === "host" ? body.matches : []));
  expect(tags.filter((tag) => tag.startsWith("~answer"))).toEqual(["~answers", "~answers"]);
});

function alarmedHosts(fleet: SmallFleet): readonly HostId[] {
  const machines = [...fleet.machines.values()];
  return machines.filter(({ notes }) => notes.some(({ code }) => code === "DUPLICATE_GUEST")).map(({ name }) => name);
}

test("a guest that has kept running on its isolated host raises an alarm", () => {
  const fleet = split();
  heal(fleet);
  fleet.advance(3_000);
  expect(alarmedHosts(fleet)).toContain("h1");
});

/** Isolates the owner of a guest that pauses without a lease, and lets its links return before its gossip does. */
function failOverAndReturn(hanging: readonly ("suspend" | "kill" | "destroy")[]) {
  const guests = [promised("g", { mode: "gossip" })];
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], witnesses: ["w"], guests, off: ["w"] });
  fleet.machine("w").policy = [];
  fleet.powerOn("w");
  fleet.advance(20_000);
  const [owner = ""] = fleet.running("g");
  for (const kind of hanging) fleet.machine(owner).hanging.add(kind);
  fleet.machine(owner).isPartitioned = true;
  fleet.advance(30_000);
  const running = fleet.running("g");
  fleet.drop = (from, _to, { kind }) => from === owner && kind.startsWith("gossip");
  fleet.machine(owner).isPartitioned = false;
  fleet.advance(2_000);
  fleet.drop = () => false;
  fleet.advance(15_000);
  return { owner, running, alarmed: alarmedHosts(fleet) };
}

test("the last report of a returning host raises no alarm about a guest that its isolation has paused", () => {
  const { owner, running, alarmed } = failOverAndReturn([]);
  expect(running).toHaveLength(1);
  expect(running).not.toContain(owner);
  expect(alarmed).toEqual([]);
});

test("a returning host raises an alarm about a guest that it could not pause", () => {
  const { owner, running, alarmed } = failOverAndReturn(["suspend", "kill", "destroy"]);
  expect(running).toHaveLength(2);
  expect(alarmed).toContain(owner);
});
