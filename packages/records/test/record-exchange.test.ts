import type { GuestView } from "@berth/claims";
import { describe, expect, it } from "vitest";
import type { LogEntry } from "../src/ports.ts";
import { RecordExchange, type RecordNotice } from "../src/record-exchange.ts";
import { RecordStore } from "../src/record-store.ts";
import type { StoredRecord } from "../src/state-record.ts";
import { run, sleep, type Task } from "../src/task.ts";
import { plainPolicy } from "./identity/fixed-ports.ts";
import { record, tpm, uuid } from "./start/fixtures.ts";
import { virtualTime } from "./start/virtual-time.ts";

/** The peers are the owner h1, a witness, and a host on a release without state records. */
function exchangeOn(self: string, stored: readonly StoredRecord[] = []) {
  const time = virtualTime();
  const world = {
    peers: ["h1", "witness", "old"].filter((host) => host !== self),
    promised: ["db1"],
    renamedTo: [] as string[],
    needsDefinition: true,
    isDiskFull: false,
    writeMs: 0,
    writes: 0,
    view: { owned: false, claim: { owner: "h1", epoch: 4 } },
  };
  const [sent, logged, changed] = [[] as [string, RecordNotice][], [] as LogEntry[], [] as string[]];
  function* write(): Task {
    if (world.writeMs > 0) yield* sleep(time.timers, world.writeMs);
    if (world.isDiskFull) throw new Error("no space");
    world.writes += 1;
  }
  const records = new RecordStore({ write, remove: write }, stored);
  const exchange = new RecordExchange({
    ...plainPolicy,
    wantedState: (guest) => (world.renamedTo.length > 0 && guest === "db1" ? "removed" : "running"),
    guestsWithUuid: () => world.renamedTo,
    promisedUuid: (guest) => (world.renamedTo.includes(guest) ? uuid : undefined),
    ...time.timers,
    self,
    records,
    guest: () => world.view as GuestView,
    log: (entry) => logged.push(entry),
    isHypervisor: (host) => host !== "witness",
    reachablePeers: () => world.peers,
    send: (to, notice) => (to !== "old" || notice.kind.startsWith("definition")) && sent.push([to, notice]) > 0,
    random: () => 0.99,
    promisedGuests: () => world.promised,
    isPromised: (guest) => world.promised.includes(guest),
    needsDefinition: () => world.needsDefinition,
    claimedGuests: () => ["claimed", "claimed"],
    recordChanged: (guest) => changed.push(guest),
  });
  return { ...time, world, exchange, records, sent, logged, changed };
}

const noticeOf = ({ applied: _, ...rest }: StoredRecord): RecordNotice => ({ kind: "state-record", record: rest });
const whole = record({ firmware: [tpm({ files: { permall: "secret" } })] });
const version = { epoch: 1, serial: 1, host: "h1" };
const definition = { kind: "definition", guest: "db1", uuid, epoch: 1, xml: whole.xml } as const;

it.each([true, false])(
  "sends each peer the form that suits its role and release (policy lacks the XML: %s)",
  (lacks) => {
    const { exchange, sent, world } = exchangeOn("h2");
    world.needsDefinition = lacks;
    exchange.publish(whole);
    expect(sent).toEqual([
      ["h1", noticeOf(whole)],
      ["witness", noticeOf(record({ firmware: [tpm()] }))],
      ...(lacks ? [["old", definition]] : []),
    ]);
  },
);

describe("a request", () => {
  it.each([
    ["nothing", "h2", [], {}],
    ["a complete record", "h2", [whole], { held: version }],
    ["a witness's copy", "h2", [record({ firmware: [tpm()] })], {}],
    ["its own copy as a witness", "witness", [record({ firmware: [tpm()] })], { held: version }],
  ])("from a host with %s names a held version only if that copy is sufficient", (_, self, stored, held) => {
    const { exchange, sent } = exchangeOn(self, stored);
    exchange.request(["db1"]);
    expect(sent[0]).toEqual(["h1", { kind: "state-want", guests: [{ guest: "db1", ...held }] }]);
  });

  it.each([true, false])("asks an older release only for definitions that policy lacks (%s)", (lacks) => {
    const { exchange, sent, world } = exchangeOn("h2");
    world.needsDefinition = lacks;
    exchange.onPolicyChanged();
    expect(sent.slice(2)).toEqual(lacks ? [["old", { kind: "definition-want", guests: ["db1"] }]] : []);
  });

  it("of a witness covers the claimed guests, since it has no policy", () => {
    const { exchange, sent } = exchangeOn("witness");
    exchange.onPeerUp("h1");
    expect(sent).toEqual([["h1", { kind: "state-want", guests: [{ guest: "claimed" }] }]]);
  });

  it("is split so that each part fits into a notice", () => {
    const { exchange, sent, world } = exchangeOn("h2");
    world.promised = Array.from({ length: 1_000 }, (_, index) => `g${index}`);
    exchange.onPeerUp("old");
    expect(sent.map(([, notice]) => "guests" in notice && notice.guests.length)).toEqual([500, 500]);
  });

  it.each([
    [["h1", "witness"], false, ["h1"]],
    [["h3", "witness"], false, ["witness"]],
    [[], false, []],
    [["h1"], true, []],
  ])("is repeated to the owner, or else to any of %j, unless this host is the owner (%s)", (peers, owned, asked) => {
    const { exchange, sent, world } = exchangeOn("h2");
    Object.assign(world, { peers, view: { ...world.view, owned } });
    exchange.tick();
    expect(sent.map(([to]) => to)).toEqual(asked);
  });

  it("is answered only with a newer record", () => {
    const { exchange, sent } = exchangeOn("h2", [whole]);
    exchange.onNotice("h1", { kind: "state-want", guests: [{ guest: "db1", held: version }, { guest: "other" }] });
    expect(sent).toEqual([]);
    exchange.onNotice("h1", { kind: "state-want", guests: [{ guest: "db1", held: { ...version, serial: 0 } }] });
    exchange.onNotice("h1", { kind: "state-want", guests: [{ guest: "db1" }] });
    exchange.onNotice("old", { kind: "definition-want", guests: ["db1"] });
    expect(sent.map(([, notice]) => notice)).toEqual([noticeOf(whole), noticeOf(whole), definition]);
  });

  it("for many records is answered in batches that do not overflow the send queue", () => {
    const large = [1, 2, 3, 4, 5].map((index) => record({ guest: `g${index}`, xml: "x".repeat(150_000) }));
    const { exchange, sent, advance } = exchangeOn("h2", large);
    const want = (...guests: string[]) =>
      exchange.onNotice("h1", { kind: "state-want", guests: guests.map((guest) => ({ guest })) });
    want("g1", "g2", "g3", "g4");
    want("g1", "g4", "g5");
    const counts = [0, 100, 100, 100].map((ms) => {
      advance(ms);
      return sent.length;
    });
    expect(counts).toEqual([2, 4, 6, 6]);
  });
});

describe("a received record", () => {
  it("is stored as not applied, and reported once", () => {
    const { exchange, records, changed } = exchangeOn("h2");
    for (const from of ["h1", "h3"]) exchange.onNotice(from, noticeOf(whole));
    expect([records.get("db1"), changed]).toEqual([whole, ["db1"]]);
  });

  it.each([
    ["h2", undefined],
    ["witness", record({ guest: "other" })],
  ])("of a guest that is not promised is kept only by a witness (%s)", (self, kept) => {
    const { exchange, records } = exchangeOn(self);
    exchange.onNotice("h1", noticeOf(record({ guest: "other" })));
    expect(records.get("other")).toEqual(kept);
  });

  it("of a promised guest's former name is asked for and kept, because it tells of earlier guests", () => {
    const { exchange, records } = exchangeOn("h2", [record({ extension: { formerNames: ["other"] } })]);
    expect(exchange.renames.formerNames(["db1"])).toEqual(["other"]);
    exchange.onNotice("h1", noticeOf(record({ guest: "other" })));
    expect(records.get("other")).toBeDefined();
  });

  it.each([
    ["deleted", true, 2],
    ["removed", true, 1],
    ["deleted", false, undefined],
  ] as const)(
    "of a guest that is not promised only replaces a held one with its deletion (%s, %s)",
    (off, isHeld, serial) => {
      const { exchange, records } = exchangeOn("h2", isHeld ? [record({ guest: "other" })] : []);
      exchange.onNotice("h1", noticeOf(record({ guest: "other", serial: 2, extension: { off } })));
      expect(records.get("other")?.serial).toBe(serial);
    },
  );

  it.each([
    record({ guest: "other" }).xml,
    whole.xml.replace("6ba7", "0000"),
    whole.xml.replaceAll("domain", "network"),
    "<domain/>",
    "<domain>",
  ])("is rejected if its XML is %s", (xml) => {
    const { exchange, records, logged } = exchangeOn("h2");
    exchange.onNotice("h1", noticeOf(record({ xml })));
    expect([records.get("db1"), logged]).toMatchObject([undefined, [{ guest: "db1", level: "warning" }]]);
  });

  it("that cannot be written is reported, but still takes effect", () => {
    const { exchange, world, logged, changed } = exchangeOn("h2");
    world.isDiskFull = true;
    exchange.onNotice("h1", noticeOf(whole));
    expect([logged, changed]).toMatchObject([[{ text: "no space" }], ["db1"]]);
  });
});

it.each([
  ["a later epoch", "old", { epoch: 5 }, { epoch: 5, serial: 3, host: "old" }],
  ["a change by the owner", "h1", { epoch: 4 }, { epoch: 4, serial: 4, host: "h1" }],
  ["a change by another host", "old", { epoch: 4 }, undefined],
  ["no change", "h1", { epoch: 4, xml: whole.xml }, undefined],
  ["an earlier epoch", "h1", { epoch: 3 }, undefined],
])("stores an older release's definition only if it is known to be newer: %s", (_, from, change, expected) => {
  const held = record({ epoch: 4, serial: 3, host: "h0" });
  const { exchange, records } = exchangeOn("h2", [held]);
  const notice = { ...definition, xml: `${whole.xml}\n`, ...change };
  exchange.onNotice(from, notice);
  expect(records.get("db1")).toEqual(expected ? record({ ...expected, xml: notice.xml }) : held);
});

it("ignores an older release's definition of a guest that policy defines", () => {
  const { exchange, records, world } = exchangeOn("h2");
  world.needsDefinition = false;
  exchange.onNotice("old", definition);
  expect(records.guests).toEqual([]);
});

it.each([
  ["its own record only once it is written", "h2", 0],
  ["another host's record immediately", "h1", 1],
])("serves %s", (_, host, early) => {
  const { exchange, records, sent, world, advance } = exchangeOn("h2");
  const request = () => exchange.onNotice("witness", { kind: "state-want", guests: [{ guest: "db1" }] });
  world.writeMs = 1_000;
  run(records.offer(record({ host })));
  request();
  expect(sent).toHaveLength(early);
  advance(1_000);
  request();
  expect(sent).toHaveLength(early + 1);
});

it("writes a record once the disk has space again, and only once", () => {
  const { exchange, world } = exchangeOn("h2");
  world.isDiskFull = true;
  exchange.onNotice("h1", noticeOf(whole));
  exchange.tick();
  world.isDiskFull = false;
  expect(world.writes).toBe(0);
  exchange.tick();
  exchange.tick();
  expect(world.writes).toBe(1);
});

describe("with many guests", () => {
  const stored = Array.from({ length: 320 }, (_, index) => record({ guest: `g${index}` }));
  const requested = (own: readonly StoredRecord[], theirs: readonly StoredRecord[], event: "onPeerUp" | "tick") => {
    const [h1, h2] = [exchangeOn("h1", [...stored, ...theirs]), exchangeOn("h2", [...stored, ...own])];
    h2.world.promised = [...h1.records.guests];
    h2.exchange[event]("h1");
    for (const [, notice] of h2.sent.splice(0)) h1.exchange.onNotice("h2", notice);
    for (const [, notice] of h1.sent) h2.exchange.onNotice("h1", notice);
    return h2.sent.flatMap(([, notice]) =>
      notice.kind === "state-want" ? notice.guests.map(({ guest }) => guest) : [],
    );
  };

  it.each(["onPeerUp", "tick"] as const)(
    "%s requests little more than what is missing, outdated or incomplete",
    (event) => {
      expect(requested([whole], [whole], event)).toEqual([]);
      for (const own of [[], [record({ serial: 0 })], [record({ firmware: [tpm()] })]]) {
        expect(requested(own, [whole], event)).toContain("db1");
        expect(requested(own, [whole], event).length).toBeLessThan(20);
      }
    },
  );

  it("a change of policy requests only the new guests", () => {
    const { exchange, world, sent, records } = exchangeOn("h2", stored);
    Object.assign(world, { peers: ["h1"], promised: records.guests });
    exchange.onPolicyChanged();
    world.promised = [...records.guests, "new"];
    exchange.onPolicyChanged();
    expect(sent.slice(1)).toEqual([["h1", { kind: "state-want", guests: [{ guest: "new" }] }]]);
  });
});

it.each([
  [{ host: "h2", extension: { off: "stopped" } }, true],
  [{ host: "h2" }, false],
  [{ host: "h2", epoch: 2, extension: { off: "stopped" } }, false],
  [{ host: "h1", extension: { off: "stopped" } }, false],
] as const)(
  "only a home's own later record of a stopped guest counts as applied when it returns: %j",
  (change, applied) => {
    const { exchange, records } = exchangeOn("h2", [record({ host: change.host, applied: true })]);
    exchange.onNotice("h1", noticeOf(record({ serial: 2, ...change })));
    expect(records.get("db1")).toMatchObject({ serial: 2, applied });
  },
);

describe("a host that catches up", () => {
  function catchingUp(count: number) {
    const host = exchangeOn("h2");
    Object.assign(host.world, { peers: ["h1"], promised: Array.from({ length: count }, (_, index) => `g${index}`) });
    const asked = () =>
      host.sent.splice(0).map(([, notice]) => ("guests" in notice ? notice.guests.length : notice.kind));
    const differs = () =>
      host.exchange.onNotice("h1", { kind: "state-digests", version: 1, digests: Array(32).fill(1) });
    return { ...host, asked, differs };
  }

  it.each([
    [8, [8, 8]],
    [9, ["state-digests"]],
  ])("on %i guests sends %j for two equal policies", (count, notices) => {
    const { exchange, asked } = catchingUp(count);
    exchange.onPolicyChanged();
    exchange.onPolicyChanged();
    expect(asked()).toEqual(notices);
  });

  it("asks once for the guests of all policies that arrived before the digests", () => {
    const { exchange, world, asked, differs } = catchingUp(9);
    exchange.onPolicyChanged();
    world.promised = world.promised.flatMap((guest) => [guest, `new-${guest}`]);
    exchange.onPolicyChanged();
    differs();
    differs();
    expect(asked()).toEqual(["state-digests", "state-digests", 18]);
  });

  it.each([
    [["h1", "h3"], []],
    [["h1"], [9]],
  ])("leaves many records to their owner h3 only if it is among the peers %j", (peers, requests) => {
    const { exchange, world, asked, differs } = catchingUp(9);
    Object.assign(world, { peers, view: { claim: { owner: "h3" } } });
    exchange.onPeerUp("h1");
    differs();
    expect(asked()).toEqual(["state-digests", ...requests]);
  });

  it("drops its pending request to a peer that has become unreachable", () => {
    const { exchange, world, asked, differs } = catchingUp(9);
    exchange.onPeerUp("h1");
    world.peers = [];
    exchange.tick();
    differs();
    expect(asked()).toEqual(["state-digests"]);
  });
});

it.each(["onPolicyChanged", "request"] as const)("%s gives a renamed guest the record that this host has", (call) => {
  const { exchange, world, records } = exchangeOn("h2", [record({ extension: { off: "stopped" } })]);
  Object.assign(world, { promised: ["new"], renamedTo: ["new"] });
  exchange[call](["new"]);
  expect(records.get("new")?.extension?.renamedFrom).toBe("db1");
});
