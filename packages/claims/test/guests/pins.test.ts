/** Pinned claims (protocol, step 23). Each weakened rule shows that its test can fail. */
import { describe, expect, test } from "vitest";
import type { OperatorCommand, PromisedGuest, StartObstacle } from "../../src/index.ts";
import { productionRules, type Rules } from "../../src/testing.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { configuration, promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3", "h4"];
const members = hosts.map((host) => ({ host, hypervisor: true, classes: [host] }));
const onIsolated = { kind: "pause", runsIfPinned: true } as const;
type Weakened = Partial<Rules["pins"]>;

/** h1 runs `g`, which only it may run, and `movable`, whose failover fences it. The other hosts vote. */
function site(weakened: Weakened = {}, prepare = (_: SmallFleet) => {}) {
  const fleet = new SmallFleet({
    hosts,
    members,
    voters: hosts.slice(1),
    rules: { pins: { ...productionRules.pins, ...weakened } },
  });
  const guestOn = (host: string, name: string, placementKey: string) => {
    const eligible = placementKey === host || placementKey === "any";
    return promised(name, { placementKey, eligible, classMatch: eligible, onIsolated });
  };
  const policy = (key: string, change: Partial<PromisedGuest> = {}, readers = hosts, movable = "any") => {
    for (const host of readers)
      fleet.setPolicy([{ ...guestOn(host, "g", key), ...change }, guestOn(host, "movable", movable)], host);
  };
  prepare(fleet);
  policy("h1", {}, hosts, "h1");
  fleet.advance(15_000);
  policy("h1");
  fleet.advance(10_000);
  const h1 = fleet.machine("h1");
  h1.actions.length = 0;
  return {
    fleet,
    policy,
    h1,
    view: (host = "h1") => fleet.machine(host).agent?.guest("g"),
    actions: () => h1.actions.filter((action) => action.endsWith(" g")),
    run: (host: string, command: OperatorCommand) => fleet.deliver(host, { kind: "operator", command }),
    partition(ms = 20_000) {
      h1.isPartitioned = true;
      fleet.advance(ms);
    },
    heal() {
      h1.isPartitioned = false;
      fleet.advance(30_000);
    },
  };
}

/** Makes a host's adverts look like those of a release without pins. */
function asOlderRelease(fleet: SmallFleet, host: string): void {
  const deliver = fleet.deliver.bind(fleet);
  fleet.deliver = (to, event) => {
    if (event.kind !== "message" || event.message.kind !== "gossip-push") return deliver(to, event);
    const entries = event.message.entries.map((entry) =>
      entry.origin === host && entry.body?.kind === "host"
        ? { ...entry, body: { ...entry.body, matches: entry.body.matches.filter((tag) => !tag.includes("pins")) } }
        : entry,
    );
    deliver(to, { ...event, message: { ...event.message, entries } });
  };
}

test("a pinned guest is untouched by partitions, fences and an agent's restart, while another guest fails over", () => {
  const outcome = (weakened: Weakened) => {
    const { fleet, partition, heal, actions, view } = site(weakened);
    partition();
    expect(fleet.running("movable")).toHaveLength(1);
    fleet.startAgent("h1");
    heal();
    partition();
    heal();
    expect(view()).toMatchObject({ pinnedTo: "h1", claim: { inc: 2 } });
    return actions();
  };
  expect(outcome({})).toEqual([]);
  expect(outcome({ survivesFence: () => false })).toContain("destroy g");
});

test("a pinned guest survives a fence although the voters never answer its new claim", () => {
  const { fleet, partition, heal, actions } = site();
  partition();
  fleet.drop = (_from, to, { kind }) => to === "h1" && kind === "accept-reply";
  heal();
  partition();
  fleet.drop = () => false;
  heal();
  expect([actions(), fleet.running("g")]).toEqual([[], ["h1"]]);
});

test.each(["before", "during"])(
  "a guest that an operator pauses %s a partition keeps its memory and stays paused",
  (when) => {
    const { fleet, h1, partition, heal, actions } = site();
    fleet.advance(60_000);
    if (when === "during") partition();
    const domain = h1.domains.get("g");
    if (domain) h1.domains.set("g", { ...domain, state: "paused" });
    fleet.advance(3_000);
    partition();
    heal();
    expect([actions(), fleet.state("h1", "g")]).toEqual([[], "paused"]);
  },
);

test("a pinned guest shuts down cleanly with a host that has no lease", () => {
  const { fleet, partition, run, actions } = site();
  partition();
  run("h1", { kind: "switching-off" });
  fleet.advance(5_000);
  expect(actions()).toEqual(["shutdown g"]);
});

test.each<[string, Partial<PromisedGuest>, Weakened]>([
  ["moves", {}, { blocksClaim: () => false }],
  ["renames", { guest: "twin" }, { keepsResources: () => false }],
])("policy that %s a pinned guest during a partition starts no second copy", (_, change, weakened) => {
  const copies = (rules: Weakened) => {
    const { fleet, policy, partition } = site(rules);
    partition(0);
    policy("h2", change, hosts.slice(1));
    fleet.advance(40_000);
    return [...fleet.running("g"), ...fleet.running("twin")];
  };
  expect([copies({}), copies(weakened)]).toEqual([["h1"], ["h1", "h2"]]);
});

test("a host that has just been cut off shuts no pinned guest down for another host", () => {
  const { policy, partition, actions } = site();
  partition(0);
  policy("any", { eligible: false, classMatch: false }, ["h1"]);
  partition();
  expect(actions()).not.toContain("shutdown g");
});

test("removing a dead host does not end its pin, but confirm-dead does", () => {
  const { fleet, policy, run, view } = site();
  fleet.powerOff("h1");
  policy("h2");
  for (const host of hosts) fleet.deliver(host, { kind: "members", hosts: members.slice(1) });
  fleet.advance(60_000);
  expect(view("h2")).toMatchObject({ pinnedTo: "h1", reason: expect.stringContaining("berth confirm-dead h1") });
  run("h3", { kind: "confirm-dead", host: "h1", operator: "ann" });
  fleet.advanceUntil(() => fleet.running("g").includes("h2"), 10_000);
});

test("a pin stays ended when the agents restart before any host may run the guest", () => {
  const { fleet, policy, run, view } = site();
  fleet.powerOff("h1");
  fleet.advance(30_000);
  run("h3", { kind: "confirm-dead", host: "h1", operator: "ann" });
  fleet.advance(5_000);
  for (const host of hosts.slice(1)) fleet.startAgent(host);
  policy("h2");
  fleet.advance(60_000);
  expect(fleet.running("g")).toEqual(["h2"]);
  expect(view("h3")?.pinnedTo).not.toBe("h1");
});

test("a confirmation that the host has disproved does not return with an agent's restart", () => {
  const { fleet, policy, run, partition } = site();
  run("h3", { kind: "confirm-dead", host: "h1", operator: "ann" });
  fleet.drop = (from, _to, { kind }) => from === "h1" && kind === "accept";
  fleet.advance(3_000);
  partition();
  for (const host of hosts.slice(1)) fleet.startAgent(host);
  policy("h2", {}, hosts.slice(1));
  fleet.advance(60_000);
  expect(fleet.running("g")).toEqual(["h1"]);
});

test("confirm-dead does not end a pin from after the host's next boot", () => {
  const copies = (weakened: Weakened) => {
    const { fleet, policy, run, partition } = site(weakened);
    fleet.powerOff("h1");
    run("h3", { kind: "confirm-dead", host: "h1", operator: "ann" });
    fleet.advance(10_000);
    fleet.powerOn("h1");
    fleet.advance(20_000);
    policy("h2", {}, hosts.slice(1));
    partition();
    return fleet.running("g");
  };
  expect([copies({}), copies({ isEnded: (confirmed) => confirmed > 0 })]).toEqual([["h1"], ["h1", "h2"]]);
});

test("another machine with the host's disk starts the guest only after confirm-dead", () => {
  const { fleet, run, view } = site();
  fleet.powerOff("h1");
  fleet.hardware.set("h1", "new");
  fleet.powerOn("h1");
  fleet.advance(60_000);
  expect([fleet.running("g"), view()?.isPinnedToPredecessor]).toEqual([[], true]);
  run("h1", { kind: "confirm-dead", host: "h1", operator: "ann", upToInc: 1 });
  fleet.advanceUntil(() => view()?.pinnedTo === "h1", 10_000);
});

test("a host that has forgotten a renamed guest releases its pin", () => {
  const { fleet, policy, h1 } = site();
  fleet.powerOff("h1");
  h1.store.delete("owned/g");
  policy("h2", { guest: "twin" });
  fleet.powerOn("h1");
  fleet.advanceUntil(() => fleet.running("twin").includes("h2"), 60_000);
});

test("a guest whose pin has not reached the voters pauses with the lease", () => {
  const copies = (weakened: Weakened) => {
    const { fleet, policy, partition } = site(weakened);
    policy("any");
    fleet.advance(5_000);
    partition(0);
    policy("h1", {}, ["h1"]);
    fleet.advance(20_000);
    return fleet.running("g").length;
  };
  expect([copies({}), copies({ needsNoLease: (state) => state !== undefined })]).toEqual([1, 2]);
});

test("an unpin is not written once the lease has expired", () => {
  const isWritten = (weakened: Weakened) => {
    const { fleet, policy, view } = site(weakened);
    fleet.drop = (from, _to, { kind }) =>
      from === "h1" && (kind === "renew" || (kind === "prepare" && fleet.view("h1")?.leaseRemainingMs !== 0));
    fleet.advance(2_000);
    policy("any");
    fleet.advance(3_000);
    expect(view()?.pinnedTo).toBeUndefined();
    return fleet.machine("h1").notes.some(({ code, guest }) => code === "UNPINNED" && guest === "g");
  };
  expect([isWritten({}), isWritten({ mayUnpin: () => true })]).toEqual([false, true]);
});

describe("reset-quorum", () => {
  const reset = (deadHosts: string[]): OperatorCommand => ({
    kind: "reset-quorum",
    voters: configuration(["h2"]).voters,
    deadHosts,
    operator: "ann",
    reason: "fire",
  });

  test("keeps a survivor's pin that the resetting voter has missed", () => {
    const copies = (weakened: Weakened) => {
      const { fleet, policy, run, partition, heal, actions } = site(weakened, (fleet) => {
        fleet.drop = (_from, to, message) => to === "h2" && message.kind === "accept" && message.cfg === 1;
      });
      for (const host of ["h3", "h4"]) fleet.powerOff(host);
      fleet.advance(10_000);
      run("h2", reset(["h3", "h4"]));
      policy("h2", { guest: "twin" }, ["h2"]);
      partition(40_000);
      const found = [...fleet.running("g"), ...fleet.running("twin")];
      heal();
      return [...found, ...actions()];
    };
    expect(copies({})).toEqual(["h1"]);
    expect(copies({ keepsAtReset: () => false })).toContain("h2");
  });

  test("is refused for a silent host until it is declared dead, which ends its pins", () => {
    const { fleet, policy, run } = site();
    for (const host of ["h1", "h3", "h4"]) fleet.powerOff(host);
    policy("h2");
    fleet.advance(10_000);
    run("h2", reset(["h3", "h4"]));
    expect(fleet.machine("h2").notes.at(-1)).toMatchObject({ code: "RESET_REFUSED", host: "h1" });
    run("h2", reset(["h1", "h3", "h4"]));
    fleet.advanceUntil(() => fleet.running("g").includes("h2"), 30_000);
  });
});

describe("beside an older release", () => {
  test("no claim is pinned", () => {
    expect(site({}, (fleet) => asOlderRelease(fleet, "h4")).view()).toMatchObject({ pinAwaits: ["h4"] });
  });

  test("the owner removes its pins", () => {
    const { fleet, view } = site();
    asOlderRelease(fleet, "h4");
    fleet.startAgent("h4");
    fleet.advanceUntil(() => view()?.pinnedTo === undefined, 5_000);
  });
});

describe("a guest that any host may run", () => {
  const report = (fleet: SmallFleet, host: string, ...found: Partial<StartObstacle>[]) =>
    fleet.deliver("h1", {
      kind: "readiness",
      host,
      obstacles: found.map((each) => ({ guest: "g", why: "missing", ...each })),
    });
  const withDisk = (isLocal: boolean, found: Partial<StartObstacle>) => {
    const { fleet, policy, view } = site();
    policy("any");
    fleet.advance(1_000);
    fleet.deliver("h1", {
      kind: "records-held",
      guests: [{ guest: "g", version: undefined, ...(isLocal && { hasLocalDisk: true }) }],
    });
    for (const host of hosts.slice(1)) report(fleet, host, found);
    fleet.advance(1_000);
    return { fleet, view };
  };

  test.each<[boolean, Partial<StartObstacle>]>([
    [false, { kind: "local-data" }],
    [false, {}],
    [true, {}],
    [true, { kind: "unknown" }],
  ])("is not pinned if its disk is local: %s, and the peers report %j", (isLocal, found) => {
    expect(withDisk(isLocal, found).view()?.pinnedTo).toBeUndefined();
  });

  test("is pinned if the peers lack its local disk and something else", () => {
    expect(withDisk(true, { lacksLocalData: true }).view()?.pinnedTo).toBe("h1");
  });

  test("names the peers that may have its local disk", () => {
    const { fleet, view } = withDisk(true, {});
    report(fleet, "h3", { kind: "local-data" });
    expect(view()?.pinOpponents).toEqual(["h2", "h4"]);
  });

  test("is pinned while the peers lack its local disk, until one of them is ready", () => {
    const { fleet, view } = withDisk(true, { kind: "local-data" });
    report(fleet, "h2", { kind: "unchecked" });
    fleet.powerOff("h3");
    fleet.advance(20_000);
    expect(view()?.pinnedTo).toBe("h1");
    report(fleet, "h2");
    expect(view()?.pinnedTo).toBeUndefined();
  });
});

test("a pinned guest with broken writes is paused without a lease, and restarted only with one", () => {
  const { fleet, partition, heal, actions, view } = site();
  const report = (fault: "writes-failing" | "writes-fenced") => {
    fleet.deliver("h1", { kind: "guest-fault", guest: "g", fault });
    fleet.advance(10_000);
  };
  report("writes-failing");
  partition();
  report("writes-fenced");
  expect(actions()).toEqual([]);
  report("writes-failing");
  expect(fleet.state("h1", "g")).toBe("paused");
  heal();
  expect(actions()).toEqual(["suspend g", "resume g"]);
  expect(view()?.wasRestartedAfterFence).toBeUndefined();
  report("writes-fenced");
  expect(view()?.wasRestartedAfterFence).toBe(true);
  expect(actions().slice(2)).toEqual(["destroy g", "start-paused g", "resume g"]);
  expect(view()?.pinnedTo).toBe("h1");
});
