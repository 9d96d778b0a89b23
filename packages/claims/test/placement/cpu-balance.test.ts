import fc from "fast-check";
import { expect, test } from "vitest";
import {
  type BalanceMove,
  balance,
  brokenRules,
  type MeasuredLoad,
  type PlacementGuest,
  type PlacementHost,
  type PlacementSnapshot,
  plan,
} from "../../src/index.ts";

const gib = 1024 * 1024;

/** `base` is what the host uses without any guest. */
type Host = PlacementHost & { readonly cpus: number; readonly base: number };
type Guest = PlacementGuest & { readonly used: number; readonly hasMoved?: boolean };
interface Fleet extends PlacementSnapshot {
  readonly hosts: readonly Host[];
  readonly guests: readonly Guest[];
}

function host(name: string, cpus: number, changes: Partial<Host> = {}): Host {
  const capacity = { weight: 1, capacityKib: 64 * gib, freeKib: Number.MAX_SAFE_INTEGER };
  const classes = { matches: new Set(["any"]), prefers: new Set<string>() };
  return { host: name, cpus, base: 0, ...capacity, ...classes, closed: undefined, isHeld: false, ...changes };
}

function guest(name: string, on: string | null, used: number, changes: Partial<Guest> = {}): Guest {
  return { guest: name, placementKey: "any", memoryKib: gib, wishes: {}, host: on, used, ...changes };
}

const usedOn = ({ guests }: Fleet, { host, base }: Host) =>
  guests.reduce((sum, each) => sum + (each.host === host ? each.used : 0), base);

/** What the hosts would measure after a quarter of an hour with this placement. */
function measure(fleet: Fleet, minutes = (used: number): (number | null)[] => Array(15).fill(used)): MeasuredLoad {
  return {
    hosts: new Map(
      fleet.hosts.map((each) => [
        each.host,
        { cpus: each.cpus, used: minutes(Math.min(each.cpus, usedOn(fleet, each))) },
      ]),
    ),
    guests: new Map(
      fleet.guests.map(({ guest, host, used, hasMoved = false }) => [guest, { host: host ?? "", used, hasMoved }]),
    ),
  };
}

function after(fleet: Fleet, moves: readonly BalanceMove[], hasMoved = true): Fleet {
  const destinations = new Map(moves.map(({ guest, to }) => [guest, to]));
  const guests = fleet.guests.map((each) => {
    const to = destinations.get(each.guest);
    return to === undefined ? each : { ...each, host: to, hasMoved };
  });
  return { ...fleet, guests };
}

const isForLoad = ({ why }: BalanceMove) => why.includes("CPUs");
const movesOf = (fleet: Fleet, measured = measure(fleet)) =>
  balance(fleet, measured).map(({ guest, to }) => `${guest} to ${to}`);

/** h1 is 90 % busy, and memory and guests are as even as they can be. */
const busyFleet = (db: Partial<Guest> = {}, h2: Partial<Host> = {}): Fleet => ({
  hosts: [host("h1", 10), host("h2", 10, h2)],
  guests: [guest("db", "h1", 3, db), guest("big", "h1", 6), guest("mail", "h2", 1)],
});

test("a host that has been busy for 15 minutes gives away the guest that fits elsewhere", () => {
  expect(balance(busyFleet())).toEqual([]);
  expect(balance(busyFleet(), measure(busyFleet()))).toEqual([
    { guest: "db", from: "h1", to: "h2", why: "the CPUs of h1 have been over 80 % busy for 15 minutes" },
  ]);
});

test.each<[string, Fleet]>([
  ["the other host would reach 60 %", busyFleet({}, { base: 2 })],
  ["the guest has moved within the hour", busyFleet({ hasMoved: true })],
  ["the guest is pinned", busyFleet({ isPinned: true })],
  ["the other host is not in its class", busyFleet({}, { matches: new Set() })],
  ["the other host is held", busyFleet({}, { isHeld: true })],
  ["the other host lacks the memory", busyFleet({}, { freeKib: gib / 2 })],
  [
    "the load is not that of a guest",
    { hosts: [host("h1", 10, { base: 9 }), host("h2", 10)], guests: [guest("idle", "h1", 0.05)] },
  ],
])("no guest moves if %s", (_title, fleet) => {
  expect(movesOf(fleet)).toEqual([]);
});

test.each<[string, (used: number) => (number | null)[]]>([
  ["was at 80 % for one minute", (used) => [...Array(14).fill(used), Math.min(used, 8)]],
  ["has measured only 14 minutes", (used) => [null, ...Array(14).fill(used)]],
])("no guest leaves a host that %s", (_title, minutes) => {
  expect(movesOf(busyFleet(), measure(busyFleet(), minutes))).toEqual([]);
});

test("a host that has reported no load takes no guest from a busy one", () => {
  const { hosts, guests } = measure(busyFleet());
  expect(movesOf(busyFleet(), { guests, hosts: new Map([...hosts].slice(0, 1)) })).toEqual([]);
});

test("a second run before the next sample counts the move of the first", () => {
  const fleet = {
    hosts: [host("h1", 10), host("h2", 20)],
    guests: [guest("a", "h1", 3), guest("b", "h1", 3), guest("c", "h1", 3), guest("d", "h2", 0), guest("e", "h2", 0)],
  };
  const moves = balance(fleet, measure(fleet));
  expect(moves).toHaveLength(1);
  expect(movesOf(after(fleet, moves), measure(fleet))).toEqual([]);
});

const rules = [{}, {}, { apart: ["a"] }, { with: ["b"] }, { prefer: ["fast"] }];

const fleets = fc
  .record({
    hosts: fc.array(
      fc.record({ cpus: fc.constantFrom(4, 8, 16, 32), sizeGib: fc.constantFrom(32, 64), isFast: fc.boolean() }),
      { minLength: 2, maxLength: 6 },
    ),
    guests: fc.array(
      fc.record({
        used: fc.constantFrom(0, 0.0625, 0.25, 0.5, 1, 2, 3.5),
        sizeGib: fc.integer({ min: 1, max: 8 }),
        wishes: fc.constantFrom(...rules),
        placementKey: fc.constantFrom("any", "any", "fast"),
      }),
      { maxLength: 30, size: "max" },
    ),
  })
  .map((drawn): Fleet => {
    const hosts = drawn.hosts.map(({ cpus, sizeGib, isFast }, at) => {
      const fast = isFast ? ["fast"] : [];
      const classes = { matches: new Set(["any", ...fast]), prefers: new Set(fast) };
      return host(`h${at + 1}`, cpus, { capacityKib: sizeGib * gib, ...classes });
    });
    const guests = drawn.guests.map(({ used, sizeGib, ...rest }, at) =>
      guest(`g${at}`, null, used, { memoryKib: sizeGib * gib, ...rest }),
    );
    const places = plan({ hosts, guests }, guests);
    return { hosts, guests: guests.map((each) => ({ ...each, host: places.get(each.guest)?.host ?? null })) };
  });

/** Also requires that many of the fleets have a host to relieve. */
function forAll(holds: (fleet: Fleet) => void): void {
  let relieved = 0;
  const property = fc.property(fleets, (fleet) => {
    relieved += Number(balance(fleet, measure(fleet)).some(isForLoad));
    holds(fleet);
  });
  fc.assert(property, { seed: 106, numRuns: 1_000 });
  expect(relieved).toBeGreaterThan(150);
}

test.each([
  ["within an hour, and moves no guest twice because of load", true],
  ["if an hour passes between the runs", false],
])("repeated balancing settles %s", (_title, isSameHour) => {
  forAll((first) => {
    const movedForLoad: string[] = [];
    let fleet = first;
    for (let run = 1; ; run += 1) {
      const moves = balance(fleet, measure(fleet));
      if (moves.length === 0) break;
      expect(run).toBeLessThan(8);
      movedForLoad.push(...moves.filter(isForLoad).map(({ guest }) => guest));
      fleet = after(fleet, moves, isSameHour);
    }
    if (isSameHour) expect(movedForLoad).toEqual([...new Set(movedForLoad)]);
  });
});

test("a move because of load leaves a busy host for one that stays below 60 %, and breaks no placement rule", () => {
  const together = ({ guests }: Fleet) =>
    guests.flatMap((one) => guests.filter((other) => one.wishes.with && other.wishes.with && one.host === other.host));
  forAll((first) => {
    let fleet = first;
    for (const move of balance(first, measure(first))) {
      const [before, moved] = [fleet, first.guests.find(({ guest }) => guest === move.guest) as Guest];
      const [from, to] = [move.from, move.to].map((name) => first.hosts.find(({ host }) => host === name)) as [
        Host,
        Host,
      ];
      fleet = after(fleet, [move]);
      if (!isForLoad(move)) continue;
      expect(usedOn(before, from) / from.cpus).toBeGreaterThan(0.8);
      expect(usedOn(fleet, to) / to.cpus).toBeLessThan(0.6);
      expect(to.matches).toContain(moved.placementKey);
      const assignedKib = fleet.guests.reduce((sum, each) => sum + (each.host === to.host ? each.memoryKib : 0), 0);
      expect(assignedKib).toBeLessThanOrEqual(to.capacityKib);
      // Which guest of a scattered group counts as misplaced is a tie-break, so `together` judges the rule `with`.
      const broken = (now: Fleet) =>
        brokenRules(now).filter(({ guest, rule }) => guest === move.guest && !rule.startsWith("with=")).length;
      expect(broken(fleet)).toBeLessThanOrEqual(broken(before));
      expect(together(fleet).length).toBeGreaterThanOrEqual(together(before).length);
    }
  });
});
