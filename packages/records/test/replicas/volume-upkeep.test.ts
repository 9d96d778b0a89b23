import { expect, test } from "vitest";
import { type LocalVolume, upkeepOf } from "../../src/replicas/volume-upkeep.ts";

const state = { connection: "Connected", role: "Secondary", disk: "UpToDate", peerDisk: "UpToDate" };
const idle = {
  state,
  hasBeenUp: false,
  isInJob: false,
  hasDeadDisk: false,
  isRejoined: false,
  hasLinkAddress: true,
  isLeftPrimary: false,
  isOpen: () => false,
};
const left = { state: { ...state, role: "Primary" }, isLeftPrimary: true };
const alone = { state: { ...state, connection: "StandAlone", peerDisk: "DUnknown" } };

test.each<[string, Partial<LocalVolume>, string | undefined]>([
  ["is in sync", {}, undefined],
  ["is down", { state: undefined }, "start"],
  ["was taken down by an operator", { state: undefined, hasBeenUp: true }, undefined],
  ["is down after a power cut during its job", { state: undefined, isInJob: true }, "start"],
  ["was left primary by Berth", left, "demote"],
  ["was left primary, and is open", { ...left, isOpen: () => true }, undefined],
  ["is primary for a job that attaches it", { ...left, isInJob: true }, undefined],
  ["was promoted by an operator", { ...left, isLeftPrimary: false }, undefined],
  ["was demoted already", { isLeftPrimary: true }, undefined],
  ["is down, and has a dead disk", { state: undefined, hasDeadDisk: true }, "unmap"],
  ["has given up its connection", alone, "connect"],
  ["has no address to connect from", { ...alone, hasLinkAddress: false }, undefined],
  ["may have to discard its data when it connects", { ...alone, isRejoined: true }, undefined],
  ["has a dead disk", { hasDeadDisk: true }, "detach"],
  [
    "has a dead disk, and no other copy",
    { state: { ...state, peerDisk: "Inconsistent" }, hasDeadDisk: true },
    undefined,
  ],
  [
    "has left its dead disk while a job waits",
    { state: { ...state, disk: "Diskless" }, hasDeadDisk: true, isInJob: true },
    "unmap",
  ],
  ["was detached from a disk that works", { state: { ...state, disk: "Diskless" } }, undefined],
])("a replica that %s", (_what, change, action) => {
  expect(upkeepOf({ ...idle, ...change })).toBe(action);
});
