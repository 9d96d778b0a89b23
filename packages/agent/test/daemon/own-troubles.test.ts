/** What a host tells the others of itself, and of two machines that call themselves the same. */

import type { MemberStatus } from "@berth/p2p/peer-network";
import { describe, expect, it } from "vitest";
import { lostNameProblem, ownTroubles, TwinNotes } from "../../src/daemon/own-troubles.ts";
import { oneHost } from "../api/shown-agent.ts";
import { guestPromise } from "../guest-promise.ts";

function peer(host: string, twins?: readonly [string, string]): MemberStatus {
  const member = { hostId: host, peerId: `key-${host}`, addresses: [], role: "voter" } as const;
  const status = { member, state: "up", stateAgeMs: 9_000, features: [], queuedBytes: 0, reachableFrom: [] } as const;
  return twins === undefined ? status : { ...status, cloneAddresses: twins };
}

const cloned = peer("h2", ["192.0.2.2", "192.0.2.3"]);

describe("two machines with one key", () => {
  it("are named with their addresses, which of them is kept out, and what to do", () => {
    const { host } = ownTroubles({
      diskProblem: undefined,
      peers: [peer("h3"), cloned],
      setBack: [],
      startFaults: new Map(),
    });
    expect(host).toHaveLength(1);
    expect(host[0]).toMatch(/^two machines have the key of h2: 192\.0\.2\.2 and 192\.0\.2\.3; 192\.0\.2\.3 came later/);
    expect(host[0]).toContain("`berth fleet join TOKEN`");
  });

  it("are an alarm once, and once more when they are back after a while", () => {
    const notes = new TwinNotes();
    const alarms = [[cloned], [cloned], [peer("h2")], [cloned]].map((peers) => notes.look(peers).length);
    expect(alarms).toEqual([1, 0, 0, 1]);
  });
});

describe("a host without troubles", () => {
  it("has nothing to tell, and one with a full disk and a guest that does not start has both", () => {
    const quiet = { diskProblem: undefined, peers: [peer("h2")], setBack: [], startFaults: new Map<string, string>() };
    expect(ownTroubles(quiet)).toEqual({ host: [], guests: [] });
    expect(ownTroubles({ ...quiet, diskProblem: "full", startFaults: new Map([["db1", "no image"]]) })).toEqual({
      host: ["full"],
      guests: [{ guest: "db1", why: "no image" }],
    });
  });
});

it("a host that was renamed says what to type, where a guest asks for its old name", () => {
  const problem = (hostClass: string, name: string) => {
    const promises = [{ ...guestPromise("db1"), hostClass, hostHolds: false }];
    return lostNameProblem("kvm-2", { ...oneHost().policy, classes: new Set([name]), promises });
  };
  expect(problem("kvm_1|kvm_2", "other")).toContain("`classes: [kvm_2]`");
  expect(problem("kvm_20", "other")).toBeUndefined();
  expect(problem("kvm_2.Sunday", "kvm_2")).toBeUndefined();
});
