import { anyHost, directedFleet, kernelsDisk } from "./directed-fleet.ts";
import { type Mutant, mutant, withRules } from "./mutant.ts";

/** These mutants are exposed when policy or an operator changes the desired state during a fault. */
export const policyChangeMutants: readonly Mutant[] = [
  withRules(
    {
      name: "mode-change-unprotects",
      weakens: "the dead-man does not protect a guest that left gossip mode until it is claimed",
      seeds: 0,
      // The agent stops after it receives the change (within 3 s) and before it claims the guest (3 s later).
      directed: [21_500, 22_000, 22_500, 23_000, 23_500, 24_000, 24_500, 25_000].map((atMs) => {
        const fleet = directedFleet([
          { atMs: 20_000, kind: "mode", guest: 0, mode: "quorum" },
          { atMs, kind: "agent-stop", host: 0, forMs: 60_000 },
        ]);
        return { ...fleet, guests: fleet.guests.map((guest) => ({ ...guest, mode: "gossip" as const })) };
      }),
    },
    { protectsAdopted: () => false },
  ),
  withRules(
    {
      name: "adoption-unprotected",
      weakens:
        "the dead-man does not protect a guest that is being adopted until its host learns that the claim was chosen",
      seeds: 0,
      // The voters accept the claim, and their replies take longer than the lease.
      directed: [4_500, 5_000, 5_500].map((atMs) => {
        const fleet = directedFleet([
          ...[1, 2, 3].map((host) => ({ atMs: 3_000, kind: "slow-disk", host, slowMs: 700, forMs: 9_000 }) as const),
          { atMs: atMs + 1_000, kind: "deaf", host: 0, forMs: 20_000 },
        ]);
        return { ...fleet, guests: fleet.guests.map((guest) => ({ ...guest, runsAlreadyOn: [0] })) };
      }),
    },
    { protectsFromProposal: () => false },
  ),
  withRules(
    {
      name: "dropped-stays-paused",
      weakens: "a guest that was removed from policy is not resumed when its host regains its lease",
      seeds: 0,
      directed: [
        directedFleet([
          { atMs: 20_000, kind: "promise", guest: 0, promised: false },
          { atMs: 25_000, kind: "partition", side: [0], forMs: 15_000 },
        ]),
      ],
    },
    { resumesDropped: () => false },
  ),
  withRules(
    {
      name: "old-memory-goes-on",
      weakens: "memory that was saved before another host ran the guest is restored",
      seeds: 0,
      directed: [
        directedFleet([
          anyHost,
          { atMs: 20_000, kind: "agent-stop", host: 0, forMs: 20_000 },
          { atMs: 20_500, kind: "hand-save", host: 0, guest: 0 },
          { atMs: 50_000, kind: "class", guest: 0, hosts: [0] },
        ]),
      ],
    },
    { restoresSaved: () => true },
  ),
  mutant(
    {
      name: "zombie-is-gone",
      weakens: "a process counts as gone while one of its threads is blocked on storage in the kernel",
      seeds: 0,
      directed: [
        kernelsDisk(
          directedFleet([
            anyHost,
            { atMs: 20_000, kind: "storage-cut", hosts: [0], forMs: 100_000 },
            { atMs: 21_000, kind: "release", guest: 0, to: 1 },
          ]),
        ),
      ],
    },
    { loop: { zombieIsGone: true } },
  ),
];
