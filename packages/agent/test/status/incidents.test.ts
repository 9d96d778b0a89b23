import { describe, expect, it } from "vitest";
import { buildSnapshot } from "../../../../test/support/snapshot-builder.ts";
import { incidentItem, isIncident } from "../../src/status/incidents/incidents.ts";
import { outages, type TimelineEntry } from "../../src/status/incidents/outages.ts";
import { statusItem } from "../../src/status/views/status-item.ts";

type Log = readonly TimelineEntry[];

const event = (seconds: number, by: string, code: string, more: Partial<TimelineEntry> = {}): TimelineEntry => ({
  by,
  code,
  ms: seconds * 1_000,
  level: /^(PEER_DOWN|LEASE_LOST|UNCLEAN_STOP|GUEST_CRASHED)$/.test(code) ? "warning" : "info",
  ...more,
});
const each = (code: string) => (seconds: number, reporters: string, peers: string) =>
  reporters.split(" ").flatMap((by) => peers.split(" ").map((host) => event(seconds, by, code, { host })));
const [lose, regain, fence] = [each("PEER_DOWN"), each("PEER_UP"), each("HOST_FENCED")];
/** The first side notices first, as the host that is cut off may. */
const split = (seconds: number, a: string, b: string) => [...lose(seconds, a, b), ...lose(seconds + 0.3, b, a)];
const heal = (seconds: number, a: string, b: string) => [...regain(seconds, a, b), ...regain(seconds, b, a)];
const takeOver = (seconds: number, by: string, guest: string) => [
  event(seconds, by, "CLAIMED", { guest }),
  event(seconds + 0.5, by, "GUEST_RESUMED", { guest }),
];
const reboot = (seconds: number, host: string, peers: string) => [
  event(seconds, host, "LIFE_BEGINS"),
  event(seconds, host, "UNCLEAN_STOP"),
  ...heal(seconds + 1, host, peers),
];
const loggedBy = (hosts: string, log: Log) => log.filter(({ by }) => hosts.split(" ").includes(by));

const fleet = (members: string, voters = members) => ({
  members: members.split(" "),
  voters: voters.split(" "),
  fenceMs: 4_000,
});
const [three, five] = [fleet("a b w"), fleet("a b c d e")];
const items = (log: Log, shape = three) => outages(log, undefined, shape).toReversed();
const titles = (log: Log, shape = three) => items(log, shape).map((outage) => incidentItem(outage).title);
const steps = (log: Log, shape = three) => items(log, shape).map((outage) => outage.steps.map(({ text }) => text));

const cutOff = [
  ...split(0, "b", "a w"),
  event(2, "b", "LEASE_LOST"),
  ...fence(4, "a w", "b"),
  ...takeOver(4.1, "a", "db"),
];
const failoverOfB = "Failover: b became unreachable; 1 guest started again";

describe("an incident", () => {
  it("names only the host that was cut off, in its title and in its steps", () => {
    const log = [...cutOff, ...heal(20, "b", "a w")];
    expect(titles(log)).toEqual([failoverOfB]);
    expect(steps(log)).toEqual([
      [
        "b became unreachable",
        "b lost the lease",
        "The voters fenced b: no guest can still run there",
        "a took over db",
        "db runs on a",
        "b is reachable again",
      ],
    ]);
  });

  it.each<[string, Log, string[], ReturnType<typeof fleet>?]>([
    ["the majority during a partition", loggedBy("a w", cutOff), [failoverOfB]],
    ["the cut-off host during a partition", loggedBy("b", cutOff), ["b could no longer reach a quorum"]],
    ["a fenced host that is now the only voter", cutOff, [failoverOfB], fleet("a b w", "b")],
    ["a witness that was cut off", split(0, "w", "a b"), ["w became unreachable"]],
    ["that witness itself", lose(0, "w", "a b"), ["w could no longer reach a quorum"]],
    ["one broken link", split(0, "a", "b"), ["a and b lost contact with each other"]],
    ["one end of a broken link", lose(0, "b", "a"), ["a and b lost contact with each other"]],
    ["the voter of two hosts", split(0, "b", "a"), ["b became unreachable"], fleet("a b", "a")],
    ["the other of two hosts", lose(0, "b", "a"), ["b lost contact with a, and had no quorum"], fleet("a b", "a")],
    [
      "halves of which one has the quorum",
      split(0, "c d", "a b"),
      ["c and d became unreachable"],
      fleet("a b c d", "a b c"),
    ],
    [
      "the half without it",
      lose(0, "c d", "a b"),
      ["c and d could no longer reach a quorum"],
      fleet("a b c d", "a b c"),
    ],
    [
      "halves that lack the fifth voter",
      [...lose(0, "a b c d", "e"), ...split(30, "a b", "c d")],
      ["e became unreachable", "The fleet split, and no side had a quorum: a and b | c and d"],
      five,
    ],
    [
      "two hosts that lost power together",
      [...lose(0, "a", "b w"), ...reboot(40, "b", "a"), ...reboot(41, "w", "a b")],
      ["b and w became unreachable"],
    ],
    [
      "a frozen host that notices only when it returns",
      [...loggedBy("a w", cutOff), ...lose(30, "b", "a w"), event(30, "b", "LEASE_LOST"), ...heal(30.1, "b", "a w")],
      [failoverOfB],
    ],
    [
      "a peer that was suspected for a moment",
      [...lose(-1, "a", "w"), ...regain(-0.9, "a", "w"), ...lose(1, "a w", "b"), ...fence(4, "a w", "b")],
      ["b became unreachable"],
    ],
    [
      "a guest that crashed before its host's peer failed",
      [event(-20, "a", "GUEST_CRASHED", { guest: "web" }), ...cutOff],
      ["web crashed", failoverOfB],
    ],
    [
      "a broken link whose host fails later",
      [...split(0, "a", "b"), ...lose(30, "w", "b"), ...fence(34, "a w", "b"), ...takeOver(34, "a", "db")],
      ["a and b lost contact with each other", failoverOfB],
    ],
    [
      "a host that fails just after another has returned",
      [
        ...cutOff,
        ...heal(20, "b", "a w"),
        ...split(23, "a", "b w"),
        ...fence(27, "b w", "a"),
        ...takeOver(27, "b", "db"),
      ],
      [failoverOfB, "Failover: a became unreachable; 1 guest started again"],
    ],
    [
      "a second failure that costs the quorum",
      [...loggedBy("a w", cutOff), ...lose(30, "a", "w")],
      [failoverOfB, "a lost contact with w, and had no quorum"],
    ],
  ])("is named by the evidence: %s", (_, log, expected, shape = three) => {
    expect(titles(log, shape)).toEqual(expected);
    expect(items(log, shape).every(isIncident)).toBe(true);
  });

  it("keeps the takeover and the return of a host, although another host has failed in between", () => {
    const log = [
      ...lose(0, "a b c d", "e"),
      ...lose(8, "a b c", "d"),
      ...fence(9, "a b c", "e"),
      ...takeOver(9, "a", "one"),
      ...fence(17, "a b c", "d"),
      ...takeOver(17, "b", "two"),
      ...reboot(40, "e", "a b c"),
    ];
    const fenced = (host: string) => `The voters fenced ${host}: no guest can still run there`;
    expect(steps(log, five)).toEqual([
      [
        "e became unreachable",
        fenced("e"),
        "a took over one",
        "one runs on a",
        "The agent of e started",
        "e returned after a power cut or a crash",
        "e is reachable again",
      ],
      ["d became unreachable", fenced("d"), "b took over two", "two runs on b"],
    ]);
  });
});

describe("the findings of a host without a quorum", () => {
  const layout = { hosts: ["h1", "h2", "h3"], guests: { own: "h1", other: "h2" }, silent: { h2: 30, h3: 30 } };
  const headlines = (snapshot: ReturnType<typeof buildSnapshot>) =>
    Object.fromEntries(statusItem(snapshot, []).findings.map(({ code, headline }) => [code, headline]));

  it("call its paused guests its own, and blame no peer", () => {
    const snapshot = buildSnapshot(layout);
    const domains = snapshot.observation?.what.domains.map((domain) => ({ ...domain, state: "paused" as const })) ?? [];
    expect(headlines({ ...snapshot, observation: { ageMs: 0, what: { domains, networks: [] } } })).toMatchObject({
      GUEST_UNSEEN: "own is paused on h1, and may have failed over; h1 cannot see 1 guest of other hosts",
      HOST_SILENT: "h1 cannot reach h2 and h3",
    });
  });

  it("do not claim that the guests are paused, if it is a witness", () => {
    const snapshot = buildSnapshot({ ...layout, guests: {} });
    const members = snapshot.members.members.map((member) => ({ ...member, hypervisor: member.hostId !== "h1" }));
    expect(headlines({ ...snapshot, members: { ...snapshot.members, members } })).toMatchObject({
      NO_SPARE_VOTER: "h1 cannot reach a quorum",
    });
  });
});

it("words a restore that had to power its guest off as planned work", () => {
  const ofDb = ["GUEST_DESTROYED", "RELEASED", "CLAIMED", "GUEST_RESUMED"].map((code, at) =>
    event(1 + at, "a", code, { guest: "db", epoch: 2 }),
  );
  expect(steps(ofDb)).toEqual([["a powered off db", "a released db", "a claimed db", "db runs on a"]]);
});

it("still names a takeover, and the copy that it has made stale", () => {
  const log = [event(1, "a", "CLAIMED", { guest: "db", epoch: 2 }), event(9, "b", "GUEST_DESTROYED", { guest: "db" })];
  expect(steps(log)).toEqual([["a took over db", "b destroyed stale copies of db"]]);
});
