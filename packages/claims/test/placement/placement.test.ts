import fc from "fast-check";
import { expect, test } from "vitest";
import {
  balance,
  type PlacementGuest,
  type PlacementHost,
  type PlacementSnapshot,
  plan,
  planLeaving,
  planLoss,
  unmetAffinityRules,
} from "../../src/index.ts";

const gib = 1024 * 1024;

function guest(
  name: string,
  sizeGib: number,
  host: string | null = null,
  affinity: PlacementGuest["wishes"] = {},
): PlacementGuest {
  return { guest: name, placementKey: "any", memoryKib: sizeGib * gib, wishes: affinity, host };
}

function snapshotOf(
  sizesGib: readonly number[],
  guests: readonly PlacementGuest[],
  changes: Record<string, Partial<PlacementHost>> = {},
): PlacementSnapshot {
  const hosts = sizesGib.map((size, at) => ({
    host: `h${at + 1}`,
    weight: 1,
    capacityKib: size * gib,
    freeKib: Number.MAX_SAFE_INTEGER,
    matches: new Set(["any"]),
    prefers: new Set<string>(),
    closed: undefined,
    isHeld: false,
    ...changes[`h${at + 1}`],
  }));
  return { hosts, guests };
}

const many = (count: number, sizeGib: number, host: string | null = null) =>
  Array.from({ length: count }, (_, at) => guest(`${host}-${at}`, sizeGib, host));
const planned = (fleet: PlacementSnapshot) =>
  plan(
    fleet,
    fleet.guests.filter(({ host }) => host === null),
  );
const counts = ({ hosts }: PlacementSnapshot, places: Iterable<{ host: string | null }>) => {
  const all = [...places];
  return hosts.map(({ host }) => all.filter((place) => place.host === host).length);
};

const fleets = fc
  .record({
    sizes: fc.array(fc.constantFrom(16, 32, 64), { minLength: 2, maxLength: 6 }),
    guests: fc.array(
      fc.tuple(
        fc.integer({ min: 1, max: 16 }),
        fc.constantFrom({}, { apart: ["a"] }, { with: ["b"] }, { priority: 80 }),
      ),
      { maxLength: 40, size: "max" },
    ),
  })
  .map(({ sizes, guests }) =>
    snapshotOf(
      sizes,
      guests.map(([size, affinity], at) => guest(`g${at}`, size, null, affinity)),
    ),
  );
const forAll = (holds: (fleet: PlacementSnapshot) => void) =>
  fc.assert(fc.property(fleets, holds), { seed: 16, numRuns: 200 });
const settled = (fleet: PlacementSnapshot, places = planned(fleet)): PlacementSnapshot => ({
  ...fleet,
  guests: fleet.guests.map((g) => ({ ...g, host: places.get(g.guest)?.host ?? null })),
});
const fullness = ({ hosts, guests }: PlacementSnapshot) =>
  hosts.map(
    ({ host, capacityKib }) => guests.reduce((sum, g) => sum + (g.host === host ? g.memoryKib : 0), 0) / capacityKib,
  );

test("the plan does not depend on the order of hosts and guests in the snapshot", () => {
  forAll((fleet) => {
    expect([...planned({ hosts: fleet.hosts.toReversed(), guests: fleet.guests.toReversed() })]).toEqual([
      ...planned(fleet),
    ]);
  });
});

test("no host is overcommitted, and no guest that fits is left unplaced", () => {
  forAll((fleet) => {
    const after = settled(fleet);
    const leftKib = fullness(after).map((share, at) => (1 - share) * (fleet.hosts[at]?.capacityKib ?? 0));
    expect(Math.min(...leftKib)).toBeGreaterThanOrEqual(0);
    for (const { memoryKib } of after.guests.filter(({ host }) => host === null))
      expect(memoryKib).toBeGreaterThan(Math.max(...leftKib));
  });
});

test.each([0.01, 8])("the guests of a lost host, of %s GiB each, go to different empty hosts", (size) => {
  const fleet = snapshotOf([64, 64, 64, 64], many(3, size, "h1"));
  expect(counts(fleet, planLoss(fleet, ["h1"]).values())).toEqual([0, 1, 1, 1]);
});

test.each([0.01, 4])("guests of %s GiB spread by weight, and a host of weight 0 comes last", (size) => {
  const fleet = snapshotOf([64, 64, 64], many(12, size), { h2: { weight: 2 }, h3: { weight: 0 } });
  expect(counts(fleet, planned(fleet).values())).toEqual([4, 8, 0]);
});

test("a large guest is not placed when the free memory is split across hosts", () => {
  const fleet = snapshotOf([16, 16, 16], [guest("db", 8, "h1"), guest("a", 10, "h2"), guest("b", 10, "h3")]);
  expect(planLoss(fleet, ["h1"]).get("db")).toEqual({
    host: null,
    lacksMemory: true,
    why: "it needs 8192 MiB, which h2, h3 would not have free",
  });
});

test("guests of priority 0 are displaced on the host where the fewest must stop, and never for a drain", () => {
  const zeros = [guest("z1", 4, "h2"), guest("z2", 4, "h2"), guest("z3", 8, "h3")].map((g) => ({
    ...g,
    wishes: { priority: 0 },
  }));
  const fleet = snapshotOf([8, 8, 8], [guest("db", 8, "h1"), ...zeros]);
  expect(planLoss(fleet, ["h1"]).get("db")).toMatchObject({ host: "h3", stops: ["z3"] });
  expect(planLoss(fleet, ["h3"]).get("z3")?.host).toBeNull();
  expect(planLeaving(fleet, ["db"]).get("db")?.host).toBeNull();
});

test("an affinity rule that no host can meet is ignored and reported", () => {
  const fleet = settled(
    snapshotOf(
      [64, 64],
      ["a", "b", "c"].map((name) => guest(name, 1, null, { apart: ["web"], prefer: ["ssd"] })),
    ),
  );
  expect(counts(fleet, fleet.guests).sort()).toEqual([1, 2]);
  expect(unmetAffinityRules(fleet, "c")).toEqual(["apart=web", "prefer=ssd"]);
  expect(fleet.guests.filter(({ guest }) => !unmetAffinityRules(fleet, guest).includes("apart=web"))).toHaveLength(1);
});

test.each([0.01, 8])("balance gives an empty host its share of nine guests of %s GiB", (size) => {
  const moves = balance(snapshotOf([64, 64, 64], [...many(5, size, "h1"), ...many(4, size, "h2")]));
  expect(moves.map(({ from, to }) => `${from}>${to}`).sort()).toEqual(["h1>h3", "h1>h3", "h2>h3"]);
});

test("balance splits no affinity group, and moves nothing to a held or drained host", () => {
  const group = many(4, 8, "h1").map((g) => ({ ...g, wishes: { with: ["shop"] } }));
  expect(balance(snapshotOf([64, 64], group))).toEqual([]);
  expect(
    balance(snapshotOf([64, 64, 64], many(4, 8, "h1"), { h2: { isHeld: true }, h3: { closed: "is being drained" } })),
  ).toEqual([]);
});

test("balance makes the fullest host fuller only to repair a rule, and terminates", () => {
  forAll((fleet) => {
    let now = { ...settled({ ...fleet, hosts: fleet.hosts.slice(1) }), hosts: fleet.hosts };
    for (let round = 0; round < 5; round += 1) {
      const moves = new Map(balance(now).map(({ guest, to }) => [guest, to]));
      const isRepair = balance(now).some(({ why }) => why.includes(" breaks "));
      const before = Math.max(...fullness(now));
      now = { ...now, guests: now.guests.map((g) => ({ ...g, host: moves.get(g.guest) ?? g.host })) };
      if (!isRepair) expect(Math.max(...fullness(now))).toBeLessThanOrEqual(before);
    }
    expect(balance(now)).toEqual([]);
  });
});

test("a stopped guest returns to its home, although another host is emptier", () => {
  const { hosts } = snapshotOf([64, 64], []);
  const home = hosts[1]?.host ?? "";
  const stopped = { ...guest("stopped", 1, null), home };
  const placed = plan(snapshotOf([64, 64], [guest("large", 32, home), stopped]), [stopped]);
  expect(placed.get("stopped")).toEqual({ host: home, why: "it last ran on that host" });
});
