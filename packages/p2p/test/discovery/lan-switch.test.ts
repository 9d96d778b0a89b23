import { describe, expect, it } from "vitest";
import { LanSwitch, wantedMode } from "../../src/discovery/lan-discovery.ts";

describe("the LAN discovery mode", () => {
  it.each([
    ["off", { reachable: 0, all: 0 }],
    ["off", { reachable: 4, all: 4 }],
    ["asks", { reachable: 0, all: 4 }],
    ["asks", { reachable: 0, all: 999 }],
    ["answers", { reachable: 1, all: 4 }],
    ["off", { reachable: 998, all: 999 }],
  ] as const)("is %s for the peer counts %o", (mode, peers) => {
    expect(wantedMode(peers)).toBe(mode);
  });

  it("starts querying after 5 s without any peer, and turns off a minute after all are back", () => {
    const lan = new LanSwitch("off");
    const at = (seconds: number, reachable: number) => lan.update(seconds * 1_000, wantedMode({ reachable, all: 2 }));
    expect([at(1, 2), at(2, 0), at(6, 0), at(7, 0), at(8, 0)]).toEqual([
      undefined,
      undefined,
      undefined,
      "asks",
      undefined,
    ]);
    // One peer has been found, but the other may still be querying.
    expect([at(9, 1), at(20, 2), at(79, 2), at(80, 2)]).toEqual([undefined, undefined, undefined, "off"]);
  });

  it("stays off during a brief restart of the peers", () => {
    const lan = new LanSwitch("off");
    const reachableCounts = [2, 0, 0, 0, 2, 0, 0, 2];
    const modes = reachableCounts.map((reachable, index) =>
      lan.update(index * 1_500, wantedMode({ reachable, all: 2 })),
    );
    expect(modes.every((mode) => mode === undefined)).toBe(true);
  });
});
