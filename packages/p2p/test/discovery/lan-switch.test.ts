/** Hosts look for each other on the local network when the member list leads nowhere, and are quiet there otherwise. */
import { describe, expect, it } from "vitest";
import { LanSwitch, wantedMode } from "../../src/discovery/lan-discovery.ts";

describe("the local network", () => {
  it.each([
    ["off", { heard: 0, all: 0 }],
    ["off", { heard: 4, all: 4 }],
    ["asks", { heard: 0, all: 4 }],
    ["asks", { heard: 0, all: 999 }],
    ["answers", { heard: 1, all: 4 }],
    ["off", { heard: 998, all: 999 }],
  ] as const)("is to be %s for a host that hears %o", (mode, peers) => {
    expect(wantedMode(peers)).toBe(mode);
  });

  it("is asked after 5 s without any peer, and left alone a minute after all are back", () => {
    const lan = new LanSwitch("off");
    const at = (seconds: number, heard: number) => lan.look(seconds * 1_000, wantedMode({ heard, all: 2 }));
    expect([at(1, 2), at(2, 0), at(6, 0), at(7, 0), at(8, 0)]).toEqual([
      undefined,
      undefined,
      undefined,
      "asks",
      undefined,
    ]);
    // The first one is found, and the second may still be looking.
    expect([at(9, 1), at(20, 2), at(79, 2), at(80, 2)]).toEqual([undefined, undefined, undefined, "off"]);
  });

  it("is not asked for a restart that takes a moment", () => {
    const lan = new LanSwitch("off");
    const heards = [2, 0, 0, 0, 2, 0, 0, 2];
    const modes = heards.map((heard, index) => lan.look(index * 1_500, wantedMode({ heard, all: 2 })));
    expect(modes.every((mode) => mode === undefined)).toBe(true);
  });
});
