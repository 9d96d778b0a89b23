import { describe, expect, test } from "vitest";
import { type LocalState, type LocalStatePorts, LocalStates } from "../src/local-states.ts";
import { immediately } from "../src/task.ts";
import { domainXml } from "./recorder/recording-host.ts";
import { present } from "./start/starting-host.ts";
import { virtualTime } from "./start/virtual-time.ts";

/** Two hosts. Each defines db1 if it is given `variables`. */
function hosts(...each: { variables?: string; disk?: string; epoch?: number }[]) {
  const time = virtualTime();
  const world = { hasRecord: false, elsewhere: new Set<string>(), changed: [] as string[] };
  const machines: LocalStates[] = each.map(
    ({ variables, disk, epoch }, index) =>
      new LocalStates({
        ...time.timers,
        guest: () => ({ claim: { epoch } }) as never,
        promisedUuid: () => undefined,
        hasRecord: () => world.hasRecord,
        runsElsewhere: (guest) => world.elsewhere.has(guest),
        definitionOf: () => immediately(() => (variables === undefined ? undefined : domainXml())),
        inspectDisks: () => immediately(() => [present(disk ?? "share", disk === undefined)]),
        readFirmware: (all) =>
          immediately(() =>
            variables ? all.map((at) => ({ ...at, shared: false, ids: [], files: { variables } })) : [],
          ),
        readHistory: () => immediately(() => undefined),
        digest: (text) => text,
        publish: (states) => machines[1 - index]?.onReport(`h${index + 1}`, states),
        onChanged: (guests) => world.changed.push(...guests),
      }),
  );
  for (const machine of machines) machine.onPolled(new Map([["db1", {}]]));
  time.advance(100);
  return {
    world,
    machines,
    obstacles: () => machines.map((machine) => time.finish(machine.obstacles(["db1"])).get("db1")),
  };
}

test("a guest starts only where its firmware state or local disk is", () => {
  const { obstacles, world } = hosts({ variables: "boot entry" }, {});
  expect(obstacles()).toEqual([undefined, expect.stringContaining("h1 has its UEFI variables")]);
  expect(world.changed).toEqual(["db1", "db1"]);
  expect(hosts({ variables: "", disk: "a" }, { disk: "b" }).obstacles()).toEqual([
    undefined,
    expect.stringContaining("h1 has its disk /vm/db"),
  ]);
});

test("a guest with different state on two hosts starts on neither", () => {
  expect(hosts({ variables: "one" }, { variables: "other" }).obstacles()).toEqual(
    Array(2).fill(expect.stringContaining("another version")),
  );
});

test.each([
  ["has equal state on both", { variables: "one" }, { variables: "one" }],
  ["has only shared state", { variables: "" }, {}],
  ["is on a directory that both see", { variables: "", disk: "a" }, { disk: "a" }],
  ["was claimed before", { variables: "one", epoch: 1 }, {}],
])("a guest that %s starts anywhere", (_, one, other) => {
  expect(hosts(one, other).obstacles()).toEqual([undefined, undefined]);
});

test.each([{ hasRecord: true }, { elsewhere: new Set(["db1"]) }])(
  "a report is withdrawn when the guest gets a record or runs elsewhere (%#)",
  (change) => {
    const { world, machines, obstacles } = hosts({ variables: "one" }, {});
    Object.assign(world, change);
    machines[0]?.tick();
    expect(obstacles()).toEqual([undefined, undefined]);
  },
);

test("a report is dropped when its host leaves the fleet", () => {
  const { machines, obstacles } = hosts({ variables: "one" }, {});
  machines[1]?.onMembersChanged(new Set(["h2"]));
  expect(obstacles()).toEqual([undefined, undefined]);
});

describe("the report of one host", () => {
  function reportingHost(count: number, ports: Partial<LocalStatePorts> = {}) {
    const time = virtualTime();
    const guests = Array.from({ length: count }, (_, index) => `g${index}`);
    const world = { recorded: new Set<string>(), fails: false, xml: domainXml() as string | undefined };
    const [reads, reports] = [[] as string[], [] as (readonly LocalState[])[]];
    const machine = new LocalStates({
      ...time.timers,
      guest: () => undefined,
      promisedUuid: () => undefined,
      hasRecord: (guest) => world.recorded.has(guest),
      runsElsewhere: () => false,
      definitionOf: (guest) =>
        immediately(() => {
          reads.push(guest);
          if (world.fails) throw new Error("libvirt fails");
          return world.xml;
        }),
      inspectDisks: () => immediately(() => [present("a", false)]),
      readFirmware: () => immediately(() => []),
      readHistory: () => immediately(() => undefined),
      digest: (text) => text,
      publish: (states) => reports.push(states),
      onChanged() {},
      ...ports,
    });
    const tick = () => {
      machine.onPolled(new Map(guests.map((guest) => [guest, {}])));
      machine.tick();
      time.advance(1_000);
      return reports.at(-1)?.length;
    };
    return { ...time, world, machine, reads, reports, tick };
  }

  test("reads a guest once, and is sent again only if a later read differs", () => {
    const { machine, world, reads, reports, tick } = reportingHost(2);
    tick();
    tick();
    machine.request(["g0"]);
    tick();
    expect([reads, reports.length]).toEqual([["g0", "g1", "g0"], 1]);
    world.xml = undefined;
    machine.request(["g0"]);
    expect(tick()).toBe(1);
  });

  test("keeps a guest that cannot be read, and tries again at the next tick", () => {
    const { machine, world, reports, tick, advance } = reportingHost(1);
    tick();
    Object.assign(world, { fails: true, xml: undefined });
    machine.request(["g0"]);
    expect(tick()).toBe(1);
    world.fails = false;
    machine.tick();
    advance(100);
    expect(reports.at(-1)).toEqual([]);
  });

  test("collects withdrawals for one tick per four remaining guests", () => {
    const { world, tick } = reportingHost(13);
    tick();
    tick();
    world.recorded.add("g0");
    expect([tick(), tick(), tick()]).toEqual([13, 13, 12]);
    world.recorded.add("g1");
    expect([tick(), tick(), tick()]).toEqual([12, 12, 11]);
  });

  test("omits a disk without an identity, but not the guest's snapshots", () => {
    const inspectDisks = () => immediately(() => [{ ...present("a", false), ids: [] }]);
    expect(reportingHost(1, { inspectDisks }).tick()).toBeUndefined();
    const readHistory = () => immediately(() => ({ packed: "snapshots", revertsTo: [] }));
    const { tick, reports } = reportingHost(1, { inspectDisks, readHistory });
    tick();
    expect(reports).toMatchObject([[{ disks: [], digest: '["snapshots"]' }]]);
  });
});
