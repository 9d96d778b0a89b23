import { placementKey } from "@berth/host-policy/placement-key";
import { expect, test } from "vitest";
import { capacityWarnings } from "../../src/status/views/push-capacity.ts";

const gib = 1024 ** 2;
const key = placementKey("any");

/** Two hosts of 8 GiB each run one guest. */
function warnings(before: number, after: number) {
  const ids = ["h1", "h2"];
  const hosts = ids.map((host) => ({
    host,
    weight: 1,
    capacityKib: 8 * gib,
    freeKib: (8 - before) * gib,
    matches: new Set([key]),
    prefers: new Set<string>(),
    closed: undefined,
    isHeld: false,
  }));
  const guests = ids.map((host) => ({
    guest: `on-${host}`,
    host,
    placementKey: key,
    memoryKib: before * gib,
    wishes: {},
  }));
  const promises = guests.map(({ guest }) => ({
    kind: "guest",
    name: guest,
    type: "kvm",
    state: "create",
    hostClass: "any",
    hostHolds: true,
    resources: { memoryKib: after * gib },
  }));
  return capacityWarnings({ hosts, guests }, new Map(ids.map((host) => [host, { promises } as never])));
}

test("a push warns if its guests no longer fit on the surviving host", () => {
  expect(warnings(2, 5)).toEqual([
    expect.stringContaining("could no longer lose h1: on-h1"),
    expect.stringContaining("could no longer lose h2: on-h2"),
  ]);
});

test("it does not warn if they still fit, or did not fit before", () => {
  expect([...warnings(2, 3), ...warnings(5, 6)]).toEqual([]);
});
