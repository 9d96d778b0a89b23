import { type Mutant, withRules } from "./mutant.ts";

export const quorumMutants: readonly Mutant[] = [
  withRules(
    { name: "acks-counted", weakens: "replies are counted instead of distinct voters", seeds: 200 },
    { isQuorum: (voters, answers) => answers.length >= Math.floor(voters.length / 2) + 1 },
  ),
  withRules(
    { name: "half-is-enough", weakens: "half of the voters count as a majority", seeds: 200 },
    { isQuorum: (voters, answers) => new Set(answers).size >= Math.floor(voters.length / 2) },
  ),
  withRules(
    {
      name: "registers-not-durable",
      weakens: "a voter replies without persisting its registers, and loses them",
      seeds: 100,
    },
    { isDurable: (record) => record.kind !== "voter-register" },
  ),
  withRules(
    { name: "fences-not-durable", weakens: "a voter forgets fences when it restarts", seeds: 400 },
    { isDurable: (record) => record.kind !== "voter-host" },
  ),
  withRules(
    { name: "no-fence", weakens: "a failover does not fence the owner's incarnation", seeds: 100 },
    { needsFence: () => false },
  ),
  withRules(
    { name: "fence-of-the-living", weakens: "a voter fences a host whose lease is live", seeds: 100 },
    { mayFence: (lease) => !lease.quarantined && !lease.heldDown },
  ),
  withRules(
    {
      name: "fence-in-quarantine",
      weakens: "a voter fences during its quarantine, when it does not know which leases it granted",
      seeds: 200,
    },
    { mayFence: (lease) => !lease.live && !lease.heldDown },
  ),
  withRules(
    { name: "fenced-is-granted", weakens: "a fenced incarnation gets a lease again", seeds: 200 },
    { refusesRenewal: (known, inc) => inc < known.inc },
  ),
  withRules(
    { name: "promise-any", weakens: "a voter promises lower ballots too", seeds: 400 },
    { mayPromise: () => true },
  ),
  withRules(
    { name: "accept-any", weakens: "a voter accepts a ballot below its promise", seeds: 400 },
    { mayAccept: () => true },
  ),
  withRules(
    { name: "lowest-ballot-wins", weakens: "of two accepted values the older one is taken", seeds: 400 },
    { isHigher: (a, b) => a.n < b.n },
  ),
  withRules(
    { name: "epoch-stands-still", weakens: "a change of owner keeps the epoch", seeds: 100 },
    { nextEpoch: (current) => Math.max(1, current) },
  ),
  withRules(
    { name: "one-life", weakens: "a restart does not increase the agent run number", seeds: 400 },
    { nextLife: (previous) => Math.max(1, previous) },
  ),
  withRules(
    {
      name: "copies-count-in-step",
      weakens: "two machines cloned from one disk use the same agent run numbers and accept each other's replies",
      seeds: 200,
      generatorOptions: { rare: true },
    },
    { nextLife: (previous) => previous + 1 },
  ),
];
