import { expect, test } from "vitest";
import { type Fault, type FaultBody, forEverMs } from "../../src/faults/faults.ts";
import { anyHost, directedFleet } from "../../src/mutants/directed-fleet.ts";
import { runFleet } from "../../src/seeds/run-fleet.ts";

function run(faults: readonly Fault[]) {
  const fleet = directedFleet(faults);
  const data = { storage: "shared", firmware: true } as const;
  const guests = fleet.guests.map((guest) => ({ ...guest, data, promise: { movable: true } }));
  return runFleet({ ...fleet, guests, tailMs: 30_000 });
}

/** h1's first start ends at about 20.4 s, and its state version reaches no voter before 21.5 s. */
const held: readonly Fault[] = [
  { atMs: 0, kind: "hang", host: 0, operation: "start", forMs: 20_000 },
  anyHost,
  { atMs: 20_000, kind: "mute", host: 0, forMs: 1_500 },
];

test.each<[string, FaultBody[]]>([
  ["a restart of its agent", [{ kind: "agent-restart", host: 0 }]],
  ["a change of voters", [{ kind: "replace-voter", out: 1, by: 0 }]],
  ["a hold of the fleet", [{ kind: "hold", host: 1, subject: "fleet", forMs: 10_000 }]],
  ["a hold of the guest", [{ kind: "hold", host: 1, subject: "guest/web1", forMs: 10_000 }]],
  ["a live migration", [{ kind: "move", guest: 0, to: 1 }]],
  [
    "reset-quorum",
    [
      { kind: "host-lost", host: 2 },
      { kind: "host-lost", host: 3 },
      { kind: "reset-quorum", host: 1, voters: [1], dead: [2, 3] },
    ],
  ],
])("a guest whose resume waits for its record runs after %s", (_, bodies) => {
  for (const atMs of [20_200, 20_900, 21_550])
    expect(run([...held, ...bodies.map((body) => ({ ...body, atMs }))]).violation).toBeUndefined();
});

test.each<[string, FaultBody[]]>([
  ["a release", [{ kind: "release", guest: 0, to: 1 }]],
  ["a drain", [{ kind: "drain", host: 0 }]],
  [
    "a stop",
    [
      { kind: "stop", host: 0, guest: 0, endsMs: 5_000 },
      { kind: "class", guest: 0, hosts: [1] },
    ],
  ],
])("a guest keeps the firmware state that it wrote just before %s, however slowly it is recorded", (_, bodies) => {
  const { violation, data } = run([
    anyHost,
    { atMs: 19_000, kind: "slow-records", hosts: [0], slowMs: 15_000, forMs: 20_000 },
    { atMs: 20_000, kind: "firmware-write", guest: 0 },
    { atMs: 20_001, kind: "guest-crash", guest: 0, forMs: 1 },
    ...bodies.map((body) => ({ ...body, atMs: 20_000 })),
  ]);
  expect(violation).toBeUndefined();
  expect(data.staleInWindow).toBe(0);
});

test.each([2_000, 35_000])("a guest fails over %i ms after a change that only a witness has heard of", (afterMs) => {
  const fleet = directedFleet([{ atMs: 10_000, kind: "class", guest: 0, hosts: [0, 1] }]);
  const guests = fleet.guests.map((guest) => ({ ...guest, data: { storage: "shared", firmware: true } as const }));
  const last: Fault[] = [
    { atMs: 0, kind: "one-way", from: 0, to: 1, forMs: forEverMs },
    { atMs: 0, kind: "one-way", from: 1, to: 0, forMs: forEverMs },
    { atMs: 1_000, kind: "definition-edit", guest: 0 },
    { atMs: 1_000 + afterMs, kind: "power-loss", host: 0, forMs: forEverMs },
  ];
  const result = runFleet({
    ...fleet,
    hosts: 2,
    witnesses: 1,
    spares: 0,
    voters: [0, 1, 2],
    guests,
    tailMs: 5_000,
    last,
  });
  expect(result.violation).toBeUndefined();
  expect(result.takeovers).toBe(1);
});

test("a guest does not restart from an old copy that hid its share while it was arriving", () => {
  const { violation } = run([
    { atMs: 10_000, kind: "class", guest: 0, hosts: [0, 1] },
    { atMs: 20_000, kind: "move", guest: 0, to: 1 },
    { atMs: 20_700, kind: "stale-copy", guest: 0, host: 1, forMs: forEverMs },
    { atMs: 40_000, kind: "guest-crash", guest: 0, forMs: 1 },
  ]);
  expect(violation).toBeUndefined();
});

test.each([
  [1, { staleInWindow: 1, windowsMs: [] }],
  [200, { staleInWindow: 0, windowsMs: [expect.any(Number)] }],
])(
  "a power cut %i ms after a disk move is counted according to whether a majority had the record",
  (afterMs, figures) => {
    const { violation, data } = run([
      anyHost,
      { atMs: 20_000, kind: "disk-move", guest: 0, to: "shared" },
      { atMs: 20_000 + afterMs, kind: "power-loss", host: 0, forMs: forEverMs },
    ]);
    expect(violation).toBeUndefined();
    expect(data).toEqual(figures);
  },
);
