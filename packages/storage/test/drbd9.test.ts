/**
 * The files in `drbd9/` are the output of `events2 --now --statistics` from the test build of drbdsetup 9.34, which
 * takes made-up kernel messages. They show the standby h2 of a pair whose first connection is the diskless node h3.
 */
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { drbdLeaveWarning } from "../src/drbd/leave-warning.ts";
import { parseRunningOptions, unwiseSettings, usesQuorum } from "../src/drbd/settings.ts";
import { parseDrbdStatus, replicationState } from "../src/drbd/status.ts";
import { drbdResource } from "./driven-storage.ts";

it.each([
  ["in-sync", true, true, "Connected, UpToDate/UpToDate"],
  ["tiebreaker-down", true, true, "Connected, UpToDate/UpToDate"],
  ["peer-down", false, true, "Connecting, UpToDate/DUnknown"],
  ["isolated", false, false, "Connecting, UpToDate/DUnknown, no quorum"],
])("the state %s is read from all connections", (name, isInSync, hasQuorum, summary) => {
  const status = parseDrbdStatus(readFileSync(new URL(`drbd9/${name}.txt`, import.meta.url), "utf8"));
  expect(status && replicationState("db", "h1", status, true)).toMatchObject({
    peer: { isInSync },
    hasQuorum,
    summary,
  });
  expect(status && replicationState("db", "h1", status)).not.toHaveProperty("hasQuorum");
});

it.each([
  ["quorum majority;", true],
  ["quorum off;", false],
  ["quorum 1;", false],
  ["quorum all;", false],
  ["quorum majority;\nprotocol A;", false],
  ["quorum majority;\non-congestion pull-ahead;", false],
])("with a tiebreaker and %j, DRBD's quorum is trusted: %s", (running, expected) => {
  expect(usesQuorum({ ...drbdResource, peers: ["h1", "h3"] }, parseRunningOptions(running))).toBe(expected);
});

it("doctor names a quorum of two nodes", () => {
  expect(unwiseSettings(drbdResource, parseRunningOptions("quorum majority;"))).toEqual([
    expect.stringContaining("add a diskless third node"),
  ]);
});

it("leaving the fleet warns only of resources that have Berth's handler", () => {
  const other = { ...drbdResource, name: "other", options: new Map() };
  expect(drbdLeaveWarning([other, drbdResource])).toContain("`drbdadm adjust r0`");
  expect(drbdLeaveWarning([other])).toBeUndefined();
});

it.each([
  ["2", true],
  ["all", true],
  ["1", false],
  ["off", false],
])("doctor objects to a minimum redundancy of %s with two replicas: %s", (value, objects) => {
  const running = parseRunningOptions(`quorum majority;\nquorum-minimum-redundancy ${value};`);
  expect(
    unwiseSettings({ ...drbdResource, peers: ["h1", "h3"] }, running)
      .join()
      .includes("needs every replica"),
  ).toBe(objects);
});
