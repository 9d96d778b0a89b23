import { expect, test } from "vitest";
import { Rejoiner } from "../../src/replicas/rejoiner.ts";
import { sleep } from "../../src/task.ts";
import { inSync, replicaHost } from "./replica-host.ts";

/** h1 still owns `db`. */
function secondary(pair: Parameters<typeof replicaHost>[0]) {
  const host = replicaHost(pair);
  const ownedByH1 = { owned: false, claim: { owner: "h1", inc: 1, epoch: 1, runId: "" } };
  host.setView(ownedByH1);
  const local = { isReachable: true, held: new Set<string>(), isStarting: false, blocked: [] as string[] };
  const rejoiner = new Rejoiner({
    ...host.ports,
    isHypervisorReachable: () => local.isReachable,
    replicaKeeper: host.keeper,
    diskKeeper: {
      holds: (guest) => local.held.has(guest),
      isPreparing: () => local.isStarting,
      *whileIdle(guest, work) {
        local.blocked.push(guest);
        yield* work;
      },
    },
  });
  const share = (recorded: typeof pair): void => {
    host.claim("web", recorded);
    host.setView(ownedByH1, "web");
    host.keeper.onRecordChanged("web");
  };
  return { ...host, local, rejoiner, share };
}

type Host = ReturnType<typeof secondary>;

test("a stale replica discards its data, and no start can acquire it meanwhile", () => {
  const host = secondary({ only: "h1" });
  host.rejoiner.tick();
  expect([host.rejoined, host.local.blocked]).toEqual([[["r", true]], ["db"]]);
});

test("a current replica keeps its data", () => {
  const host = secondary({});
  host.rejoiner.tick();
  expect(host.rejoined).toEqual([["r", false]]);
});

test.each<[string, (host: Host) => unknown]>([
  ["the guest has a process here", ({ state }) => state.active.add("db")],
  ["the guest's disks are held", ({ local }) => local.held.add("db")],
  ["the guest is arriving", (host) => host.setView({ arrival: { from: "h1", ticket: "t" } })],
  ["the hypervisor does not respond", ({ local }) => Object.assign(local, { isReachable: false })],
  ["another guest's record lists it as current", (host) => host.share({})],
  ["another guest uses it here", (host) => [host.share({ only: "h1" }), host.state.active.add("web")]],
])("a stale replica reconnects but keeps its data if %s", (_title, change) => {
  const host = secondary({ only: "h1" });
  change(host);
  host.rejoiner.tick();
  expect(host.rejoined).toEqual([["r", false]]);
});

test.each<[string, (host: Host) => unknown]>([
  ["is in sync", (host) => host.observe(inSync)],
  ["belongs to a guest without a promise", ({ state }) => state.promised.clear()],
  ["a start has just promoted", ({ local }) => Object.assign(local, { isStarting: true })],
  ["has no record any more", ({ records }) => records.clear()],
])("a replica that %s is left alone", (_title, change) => {
  const host = secondary({ only: "h1" });
  change(host);
  host.rejoiner.tick();
  expect([host.rejoined, host.logged]).toEqual([[], []]);
});

test("only one rejoin per guest runs at a time", () => {
  const host = secondary({});
  host.state.onRejoin = () => sleep(host.timers, 100);
  host.rejoiner.tick();
  host.rejoiner.tick();
  expect(host.rejoined).toHaveLength(1);
  host.advance(100);
  host.rejoiner.tick();
  expect(host.rejoined).toHaveLength(2);
});

test("a failure is logged once, and again after a success", () => {
  const host = secondary({});
  for (const toolError of ["r is down", "r is down", undefined, "r is down"]) {
    host.state.toolError = toolError;
    host.rejoiner.tick();
  }
  const text = "the replica of db cannot rejoin its peer: r is down";
  expect(host.logged).toEqual(Array(2).fill({ level: "warning", code: "REPLICA", guest: "db", text }));
});
