import { type Configuration, isVoterCountAllowed, profiles } from "@berth/claims";
import type { FleetMember } from "@berth/p2p/member-document";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { chooseVoters } from "../../src/membership/voter-choice.ts";

const member = (hostId: string, role: FleetMember["role"] = "voter", disk = `disk-${hostId}`): FleetMember => ({
  hostId,
  peerId: `peer-${hostId}`,
  addresses: [],
  role,
  disk,
  hypervisor: true,
});
const config = (...hosts: string[]): Configuration => ({
  number: 1,
  voters: hosts.map((host) => ({ voter: `disk-${host}`, host })),
  profile: profiles.lan,
});
const names = (count: number) => Array.from({ length: count }, (_, index) => `h${index + 1}`);

interface Case {
  readonly members: readonly FleetMember[];
  readonly voters?: readonly string[];
  readonly config: Configuration;
  readonly up: readonly string[];
}

const all = (count: number) => names(count).map((name) => member(name));

describe("voter selection", () => {
  it.each<[string, Case, readonly string[] | undefined]>([
    ["keeps the only host as the voter", { members: all(1), config: config("h1"), up: ["h1"] }, undefined],
    ["keeps one voter for two hosts", { members: all(2), config: config("h1"), up: names(2) }, undefined],
    ["makes all of three hosts voters", { members: all(3), config: config("h1"), up: names(3) }, names(3)],
    [
      "keeps three voters for nine hosts",
      { members: all(9), config: config("h1", "h2", "h3"), up: names(9) },
      undefined,
    ],
    [
      "selects five voters for ten hosts",
      { members: all(10), config: config("h1", "h2", "h3"), up: names(10) },
      names(5),
    ],
    [
      "changes nothing while the third host is unreachable",
      { members: all(3), config: config("h1"), up: names(2) },
      undefined,
    ],
    [
      "changes nothing while a majority of the voters is unreachable",
      { members: [member("h1"), ...all(6).slice(2)], config: config("h1", "h2", "h3"), up: ["h1", "h4", "h5"] },
      undefined,
    ],
    [
      "replaces a voter that was removed",
      { members: all(4).slice(1), config: config("h1", "h2", "h3"), up: ["h2", "h3", "h4"] },
      ["h2", "h3", "h4"],
    ],
    [
      "replaces a voter whose role changed to member",
      { members: [member("h1", "member"), ...all(4).slice(1)], config: config("h1", "h2", "h3"), up: names(4) },
      ["h2", "h3", "h4"],
    ],
    [
      "does not replace a voter that is only unreachable",
      { members: all(4), config: config("h1", "h2", "h3"), up: ["h2", "h3", "h4"] },
      undefined,
    ],
    [
      "reduces to one voter when two of three hosts are left",
      { members: all(3).slice(1), config: config("h1", "h2", "h3"), up: ["h2", "h3"] },
      ["h2"],
    ],
    [
      "never selects an observer or a plain member",
      { members: [member("h1"), member("h2", "member"), member("h3", "observer")], config: config("h1"), up: names(3) },
      undefined,
    ],
    [
      "selects the explicitly configured voters",
      { members: all(5), voters: ["h3", "h4", "h5"], config: config("h1", "h2", "h3"), up: names(5) },
      ["h3", "h4", "h5"],
    ],
    [
      "changes nothing while an explicitly configured voter is unreachable",
      { members: all(5), voters: ["h3", "h4", "h5"], config: config("h1", "h2", "h3"), up: names(4) },
      undefined,
    ],
  ])("%s", (_title, { members, voters, config, up }, expected) => {
    const list = { members, ...(voters !== undefined && { voters }) };
    expect(chooseVoters({ members: list, config, up: new Set(up) })?.map(({ host }) => host)).toEqual(expected);
  });

  it("selects a host whose disk was wiped under its new disk ID", () => {
    const members = { members: [member("h1"), member("h2", "voter", "disk-new"), member("h3")] };
    const chosen = chooseVoters({ members, config: config("h1", "h2", "h3"), up: new Set(names(3)) });
    expect(chosen?.map(({ voter }) => voter).sort()).toEqual(["disk-h1", "disk-h3", "disk-new"]);
  });

  it("never selects an even number or an unreachable new voter, and converges in one step", () => {
    const situation = fc.record({
      roles: fc.array(fc.constantFrom<FleetMember["role"]>("voter", "member", "observer"), {
        minLength: 1,
        maxLength: 12,
      }),
      voters: fc.uniqueArray(fc.integer({ min: 1, max: 12 }), { minLength: 1, maxLength: 5 }),
      up: fc.uniqueArray(fc.integer({ min: 1, max: 12 })),
    });
    fc.assert(
      fc.property(situation, ({ roles, voters, up }) => {
        const members = { members: roles.map((role, index) => member(`h${index + 1}`, role)) };
        const before = config(...voters.map((n) => `h${n}`));
        const reachable = new Set(up.map((n) => `h${n}`));
        const chosen = chooseVoters({ members, config: before, up: reachable });
        if (chosen === undefined) return;
        expect(isVoterCountAllowed(chosen.length)).toBe(true);
        for (const { host, voter } of chosen) {
          expect(members.members.find(({ hostId }) => hostId === host)).toMatchObject({ role: "voter", disk: voter });
          if (!before.voters.some((one) => one.host === host)) expect(reachable.has(host)).toBe(true);
        }
        expect(chooseVoters({ members, config: { ...before, voters: chosen }, up: reachable })).toBe(undefined);
      }),
    );
  });
});
