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
