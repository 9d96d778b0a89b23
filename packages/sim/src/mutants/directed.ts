import { generateFleet } from "../seeds/generate-fleet.ts";
import { anyHost, directedFleet, fencedDisk, withVariedTimings } from "./directed-fleet.ts";
import { buildsWith, type Mutant, mutant, withRules } from "./mutant.ts";

/** A resume hangs while the guest is being reassigned, and the agent is stopped before it can see the outcome. */
const resumeHangs = directedFleet([
  { atMs: 1000, kind: "hang", host: 0, operation: "resume", forMs: 30_000 },
  { ...anyHost, atMs: 7000 },
  { atMs: 8000, kind: "agent-stop", host: 0, forMs: 60_000 },
]);

/** The dead-man would otherwise wait for its suspend, which queues behind the hanging resume and masks the mutant. */
const listIsProof = { isDrained: () => true, letsGoOfDisks: () => false };

/** Mutants that random fleets almost never expose. Each has a schedule designed for it. */
export const directedMutants: readonly Mutant[] = [
  withRules(
    {
      name: "fence-is-forgotten",
      weakens: "a second failover before the first start forgets the host that must still be fenced from the disk",
      seeds: 0,
      // h2 claims the guest but cannot reach the storage, so it can neither fence nor start. Then h3 claims the guest.
      directed: [20_000, 20_030, 20_060, 20_090].map((atMs) =>
        fencedDisk(
          directedFleet([
            { atMs: 10_000, kind: "class", guest: 0, hosts: [0, 1] },
            { atMs: 19_000, kind: "storage-cut", hosts: [1], forMs: 60_000 },
            { atMs, kind: "storage-cut", hosts: [0], forMs: 30_000 },
            { atMs, kind: "partition", side: [0], forMs: 60_000 },
            { atMs: 27_000, kind: "class", guest: 0, hosts: [0, 1, 2] },
            { atMs: 28_000, kind: "power-loss", host: 1, forMs: 60_000 },
          ]),
        ),
      ),
    },
    { remembersUnfenced: () => false },
  ),
  withRules(
    {
      name: "advance-over-live",
      weakens: "a newer incarnation is granted while the older one's lease is live",
      seeds: 0,
      directed: [directedFleet([{ atMs: 20_000, kind: "clone", host: 4, of: 0 }])],
    },
    { mayAdvance: () => true },
  ),
  withRules(
    {
      name: "clone-is-granted",
      weakens: "another machine with the same identity and incarnation gets the lease",
      seeds: 0,
      directed: [directedFleet([anyHost, { atMs: 20_000, kind: "clone", host: 4, of: 0, blank: true }])],
    },
    { isClone: () => false },
  ),
  withRules(
    {
      name: "earlier-life-counts",
      weakens: "replies to an earlier agent run are accepted",
      seeds: 0,
      directed: [
        directedFleet([
          anyHost,
          { atMs: 20_000, kind: "delay", host: 0, outMs: 0, inMs: 3500, forMs: 20_000 },
          { atMs: 22_000, kind: "agent-restart", host: 0 },
          { atMs: 24_000, kind: "agent-restart", host: 0 },
          { atMs: 23_900, kind: "mute", host: 0, forMs: 30_000 },
        ]),
      ],
    },
    { acceptsReply: () => true },
  ),
  withRules(
    {
      name: "told-before-forgotten",
      weakens: "a release is proposed to the voters before the claim is durably forgotten",
      seeds: 0,
      directed: [25_000, 25_500, 24_500].map((atMs) =>
        directedFleet([
          anyHost,
          { atMs: 19_900, kind: "delay", host: 0, outMs: 0, inMs: 2500, forMs: 12_000 },
          { atMs: 20_000, kind: "release", guest: 0, to: 1 },
          { atMs, kind: "agent-restart", host: 0 },
        ]),
      ),
    },
    { forgetsBeforeTelling: () => false },
  ),
  withRules(
    {
      name: "paused-is-stopped",
      weakens: "a suspended guest counts as stopped although a resume is in progress",
      seeds: 0,
      directed: [resumeHangs],
    },
    { isStopped: (_guest, state) => state === "off" || state === "paused", ...listIsProof },
  ),
  withRules(
    {
      name: "older-is-granted",
      weakens: "an incarnation older than the known one is granted a lease unless it was explicitly fenced",
      seeds: 0,
      // A clone is partitioned from one voter after another, so that one voter admits incarnation 3 and never sees 2.
      directed: withVariedTimings(generateFleet(561, { rare: true })),
    },
    { refusesRenewal: (known, inc) => inc <= known.fenced },
  ),
  mutant(
    {
      name: "resume-after-deadline",
      weakens: "a resume that was queued in the agent is started although its lease has expired",
      seeds: 0,
      // The resume is queued behind an unrelated slow sync, and the agent is stopped before that sync completes.
      directed: [24_100, 24_150].map((atMs) =>
        directedFleet([
          anyHost,
          { atMs: 19_000, kind: "slow-disk", host: 0, slowMs: 4000, forMs: 20_000 },
          { atMs: 20_000, kind: "mute", host: 0, forMs: 4300 },
          { atMs: 20_000, kind: "delay", host: 0, outMs: 0, inMs: 300, forMs: 8000 },
          { atMs, kind: "undrain", host: 0 },
          { atMs: atMs + 1500, kind: "agent-stop", host: 0, forMs: 30_000 },
        ]),
      ),
    },
    { loop: { ignoresNotAfter: true } },
  ),
  mutant(
    {
      name: "resume-is-denied",
      weakens: "a resume that may still take effect is reported as too late to start",
      seeds: 0,
      directed: [resumeHangs],
    },
    { loop: { deniesResume: true }, builds: buildsWith(listIsProof) },
  ),
  mutant(
    {
      name: "acts-before-feed",
      weakens: "actions are started before the dead-man's file shows that a resume is in progress",
      seeds: 0,
      directed: [
        directedFleet([
          { atMs: 1000, kind: "hang", host: 0, operation: "resume", forMs: 30_000 },
          { atMs: 4600, kind: "agent-stop", host: 0, forMs: 60_000 },
          { ...anyHost, atMs: 7000 },
        ]),
      ],
    },
    { loop: { actsBeforeFeed: true } },
  ),
  mutant(
    {
      name: "send-before-persist",
      weakens: "replies are sent before their records are durable",
      seeds: 0,
      directed: [
        directedFleet([1, 2, 3].map((host) => ({ atMs: 3500, kind: "slow-disk", host, slowMs: 1500, forMs: 20_000 }))),
      ],
    },
    { loop: { sendsBeforePersist: true } },
  ),
  mutant(
    {
      name: "duplicate-before-sync",
      weakens: "a repeated request is answered while the sync of the first one is still pending",
      seeds: 0,
      directed: [
        directedFleet([1, 2, 3].map((host) => ({ atMs: 3500, kind: "slow-disk", host, slowMs: 1500, forMs: 20_000 }))),
      ],
    },
    { loop: { answersDuplicatesEarly: true } },
  ),
  mutant(
    {
      name: "wiped-voter-keeps-its-name",
      weakens: "a voter whose disk was wiped responds under its old identity",
      seeds: 0,
      directed: [
        directedFleet([
          anyHost,
          { atMs: 20_000, kind: "wipe-disk", host: 1, forMs: 1000 },
          { atMs: 26_000, kind: "wipe-disk", host: 2, forMs: 1000 },
          { atMs: 35_000, kind: "power-loss", host: 3, forMs: 100_000 },
          { atMs: 40_000, kind: "power-loss", host: 0, forMs: 100_000 },
        ]),
      ],
    },
    { wipedVoterKeepsName: true },
  ),
  mutant(
    {
      name: "drift-beyond-rho",
      weakens: "a host's clock runs at less than half its speed",
      seeds: 0,
      directed: [
        directedFleet([
          anyHost,
          { atMs: 15_000, kind: "drift", host: 0, rate: 0.4 },
          { atMs: 20_000, kind: "partition", side: [0], forMs: 60_000 },
        ]),
      ],
    },
    {},
  ),
  withRules(
    {
      name: "grant-without-watchdog-budget",
      weakens: "D_A leaves out the time that the watchdog device needs",
      seeds: 0,
      directed: [
        directedFleet(
          [
            anyHost,
            { atMs: 20_000, kind: "unkillable", host: 0, guest: 0 },
            { atMs: 21_000, kind: "partition", side: [0], forMs: 60_000 },
          ],
          "lan-watchdog",
        ),
      ],
    },
    { grantMs: (profile) => profile.fenceMs + profile.stopMs + profile.pollMs },
  ),
];
