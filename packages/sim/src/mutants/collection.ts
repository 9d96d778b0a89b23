import { majority } from "@berth/claims";
import type { Fault } from "../faults/faults.ts";
import type { FleetSpec, GuestSpec } from "../world/fleet-spec.ts";
import { directedFleet } from "./directed-fleet.ts";
import { type Mutant, withRules } from "./mutant.ts";

/** The guest is shut down at 15 s and leaves policy at 25 s. Its registers can be deleted about ten seconds later. */
function retired(faults: readonly Fault[], change: Partial<GuestSpec> = {}): FleetSpec {
  const down: Fault = { atMs: 15_000, kind: "policy", guest: 0, wanted: "down" };
  return dropped([down, ...faults], change);
}

function dropped(faults: readonly Fault[], change: Partial<GuestSpec> = {}): FleetSpec {
  const spec = directedFleet([{ atMs: 25_000, kind: "promise", guest: 0, promised: false }, ...faults]);
  return { ...spec, guests: spec.guests.map((guest) => ({ ...guest, ...change })), settings: { retentionMs: 1_000 } };
}

function returns(atMs: number): readonly Fault[] {
  return [
    { atMs, kind: "promise", guest: 0, promised: true },
    { atMs, kind: "policy", guest: 0, wanted: "running" },
  ];
}

export const collectionMutants: readonly Mutant[] = [
  withRules(
    {
      name: "deleted-without-floor",
      weakens: "a deleted register's promise is forgotten",
      seeds: 0,
      directed: [retired([{ atMs: 60_000, kind: "agent-restart", host: 0 }, ...returns(65_000)])],
    },
    { keepsFloor: () => false },
  ),
  withRules(
    {
      name: "deleted-at-a-majority",
      weakens: "a register is deleted although a voter has not responded",
      seeds: 0,
      directed: [retired([{ atMs: 12_000, kind: "power-loss", host: 3, forMs: 60_000 }, ...returns(70_000)])],
    },
    { isUnanimous: (asked, answered) => answered.length >= majority(asked.length) },
  ),
  withRules(
    {
      name: "deleted-despite-data",
      weakens: "a register is deleted although hosts keep the record of the guest's data",
      seeds: 0,
      directed: [retired(returns(70_000), { data: { storage: "shared", firmware: false } })],
    },
    { hasForgotten: (isTracked) => !isTracked },
  ),
  withRules(
    {
      name: "deleted-while-owned",
      weakens: "a register is deleted although its guest has an owner",
      seeds: 0,
      directed: [dropped([])],
    },
    { hasForgotten: () => true, isClaimObsolete: () => true },
  ),
  withRules(
    {
      name: "held-disk-is-deleted",
      weakens: "the registers of a running guest's UUID and disks are deleted",
      seeds: 0,
      directed: [dropped([])],
    },
    { isMarkObsolete: () => true },
  ),
  withRules(
    {
      name: "returning-voter-keeps-registers",
      weakens: "a voter that rejoins the set keeps the registers that were deleted without it",
      seeds: 0,
      // h4 has state from before the deletion, and responds to a PREPARE before it can delete anything itself.
      directed: [
        retired([
          { atMs: 10_000, kind: "replace-voter", out: 3, by: 0 },
          { atMs: 70_000, kind: "promise", guest: 0, promised: true },
          { atMs: 75_000, kind: "replace-voter", out: 0, by: 3 },
          { atMs: 95_000, kind: "policy", guest: 0, wanted: "running" },
        ]),
      ],
    },
    { replacesOwnRegisters: () => false },
  ),
];
