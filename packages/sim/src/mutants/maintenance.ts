import { grantMs, priorityOf } from "@berth/claims";
import { productionRules } from "@berth/claims/testing";
import { anyHost, directedFleet, withVariedTimings } from "./directed-fleet.ts";
import { type Mutant, scenarioMutant, withRules } from "./mutant.ts";

const { placement } = productionRules;

function planWithout(rule: string, scenario: string): Mutant {
  const conditions = placement.conditions.filter(({ name }) => name !== rule);
  const preferences = placement.preferences.filter(({ name }) => name !== rule);
  return scenarioMutant(
    `plan-without-${rule}`,
    `placement lacks the rule "${rule}"`,
    { placement: { ...placement, conditions, preferences } },
    scenario,
  );
}

const inEachPhase = (scenario: string) =>
  ["prepare", "copy", "last-round", "answer"].map((phase) => `${scenario}-in-${phase}`);

export const maintenanceMutants: readonly Mutant[] = [
  scenarioMutant(
    "drain-exceeds-its-terms",
    "a drain shuts down guests that have lost their destination",
    { drainLimit: () => "down" },
    "drain-loses-its-destination",
  ),
  scenarioMutant(
    "claims-before-listening",
    "a restarted agent claims a guest in gossip mode before it has received the other hosts' gossip",
    { listensAtStartMs: () => 0 },
    "gossip-mode-agent-restarts",
  ),
  scenarioMutant(
    "claims-without-a-lease",
    "during an outage a host claims a guest in gossip mode, and its owner then destroys the paused copy",
    { sparesPausedCopy: () => false },
    "gossip-mode-outage",
  ),
  withRules(
    {
      name: "resumes-before-adverts",
      weakens: "in gossip mode a paused copy resumes with the lease, although another host has run the guest meanwhile",
      seeds: 0,
      // The oracle judges the writes only in quorum mode, so the guest returns to that and pauses once more.
      directed: withVariedTimings({
        ...directedFleet([
          anyHost,
          { atMs: 20_000, kind: "partition", side: [0], forMs: 30_000 },
          { atMs: 35_000, kind: "mode", guest: 0, mode: "gossip" },
          { atMs: 38_000, kind: "class", guest: 0, hosts: [0] },
          { atMs: 60_000, kind: "mode", guest: 0, mode: "quorum" },
          { atMs: 80_000, kind: "partition", side: [0], forMs: 6_000 },
        ]),
        timing: "adversarial",
      }),
    },
    { resumeAwaitsAdvertsMs: () => 0 },
  ),
  scenarioMutant(
    "yields-unconfirmed",
    "in gossip mode the only copy yields to the last report of a dead host",
    { yieldsToReport: () => true },
    "gossip-mode-owner-dies-in-packet-loss",
    "gossip-mode-report-of-a-dead-host",
    "gossip-mode-paused-copy-and-a-dead-host",
  ),
  scenarioMutant(
    "failed-move-is-vouched-for",
    "the owner confirms the destination's copy however the migration ended",
    { vouchesForCopy: () => true },
    ...inEachPhase("move-link-cut"),
    ...inEachPhase("move-destination-dies"),
    "move-called-off",
  ),
  scenarioMutant(
    "arrived-copy-needs-no-word",
    "a migrated copy is resumed under any claim",
    { resumesArrived: () => true },
    "move-answer-lost-then-owner-dies",
    "move-owner-dies-in-answer",
  ),
  scenarioMutant(
    "word-is-not-heard",
    "a migrated copy is never resumed",
    { resumesArrived: () => false },
    "move",
    "move-owner-dies-after-its-word",
    "drain-live",
  ),
  scenarioMutant(
    "unvouched-copy-stays",
    "a migrated copy waits forever for the owner's confirmation",
    { dropsUnvouched: () => false },
    "move-link-cut-in-answer",
    "move-owner-agent-restarts",
  ),
  scenarioMutant(
    "move-outlasts-lease",
    "a migration continues while the lease expires",
    { goesOnMoving: () => true },
    "move-lease-lost",
  ),
  scenarioMutant(
    "hold-from-one-voter",
    "one voter's reply grants a long lease",
    { isHoldGranted: () => true },
    "hold-without-majority",
  ),
  scenarioMutant(
    "hold-is-a-word",
    "a hold does not lengthen any lease",
    { isHoldGranted: () => false },
    "hold-outage",
    "hold-host-was-away",
  ),
  scenarioMutant(
    "hold-is-forgotten",
    "voters do not persist long leases",
    { isDurable: ({ kind }) => kind !== "voter-holds" },
    "hold-voters-restart",
  ),
  scenarioMutant(
    "hold-is-not-counted",
    "voters grant a long lease but wait only as long as for an ordinary one",
    { longGrantMs: grantMs },
    "hold-host-crashes",
    "hold-voters-restart",
  ),
  scenarioMutant(
    "hold-without-drift",
    "a long lease has no more margin for clock drift than a short one",
    { longGrantMs: (profile, leaseMs) => leaseMs + grantMs(profile) - profile.fenceMs },
    "hold-slow-clock",
  ),
  scenarioMutant(
    "hold-is-not-cut",
    "a host returns its long lease but keeps that lease's deadline",
    { cutsBeforeAsking: () => false },
    "hold-ended-early",
  ),
  scenarioMutant(
    "late-end-cuts-hold",
    "voters accept requests for long leases out of order",
    { isLaterHold: () => true },
    "hold-request-overtaken",
  ),
  scenarioMutant(
    "sealed-in-a-hold",
    "the voters are changed while a long lease runs",
    { maySeal: () => true },
    "hold-voters-changed",
  ),
  scenarioMutant(
    "drain-takes-nothing-back",
    "a drained host leaves a guest down whose destination died just after the handover",
    { takesBack: () => false },
    "drain-takes-a-guest-back",
  ),
  scenarioMutant(
    "grace-returned-at-once",
    "a restarted agent returns its long lease before the voters respond",
    { returnsGrace: () => true },
    "restart-finds-no-voters",
  ),
  scenarioMutant(
    "restart-takes-the-quorum",
    "the last voter of a quorum restarts without regard for the other hosts",
    { coversLostQuorum: () => false },
    "restart-of-all-voters",
  ),
  scenarioMutant(
    "held-host-is-fenced",
    "a held host that returned its lease is fenced",
    { mayFence: (lease) => productionRules.mayFence({ ...lease, onHold: false }) },
    "hold-host-reboots",
  ),
  scenarioMutant(
    "held-host-is-robbed",
    "the guests of a held host fail over when it starts a new incarnation",
    { awaitsHeldHost: () => false },
    "hold-host-reboots",
  ),
  scenarioMutant(
    "held-guest-is-started",
    "a held guest is started when it is off",
    { leavesHeldAlone: () => false },
    "hold-guest",
  ),
  scenarioMutant("held-guest-is-taken", "any host may claim a held guest", { mayClaimHeld: () => true }, "hold-guest"),
  scenarioMutant("stop-is-ignored", "policy overrides a stop order", { obeysStop: () => false }, "stop-and-start"),
  scenarioMutant(
    "stop-precedes-its-ballot",
    "a stop takes effect on its host before its ballot",
    { awaitsStopBallot: () => false },
    "stop-without-quorum",
  ),
  planWithout("class", "plan-class"),
  planWithout("open", "plan-rack-lost"),
  planWithout("memory", "plan-gives-way"),
  planWithout("not-held", "plan-held-host"),
  planWithout("apart", "plan-apart"),
  planWithout("with", "plan-with"),
  planWithout("prefer", "plan-prefer"),
  planWithout("emptiest", "plan-emptiest"),
  planWithout("share", "plan-spreads"),
  scenarioMutant(
    "plan-without-priority",
    "guests are placed by size alone",
    { placement: { ...placement, guestOrder: (a, b) => b.memoryKib - a.memoryKib } },
    "plan-priority",
  ),
  scenarioMutant(
    "no-guest-gives-way",
    "guests of priority 0 keep their memory",
    { placement: { ...placement, givesWay: () => false } },
    "plan-gives-way",
  ),
  scenarioMutant(
    "any-guest-gives-way",
    "any guest of lower priority is stopped to free memory",
    { placement: { ...placement, givesWay: (running, to) => priorityOf(running) < priorityOf(to) } },
    "plan-priority",
  ),
  scenarioMutant(
    "late-host-is-planned",
    "a host that has missed renewals is given guests",
    { shunsLateHost: () => false },
    "plan-rack-lost",
  ),
  scenarioMutant(
    "plan-stands-for-ever",
    "a guest waits forever for a planned host that does not claim it",
    { plansAgain: () => false },
    "plan-let-pass",
  ),
  scenarioMutant(
    "own-books-are-not-asked",
    "a host accepts a guest without checking its own placement snapshot",
    { fitsOwnBooks: () => true },
    "plan-own-books",
    "move-refused",
  ),
  scenarioMutant(
    "first-policy-wins",
    "new guests are placed before their policy has spread",
    { awaitsPolicy: () => false },
    "plan-policy-spreads",
  ),
  scenarioMutant(
    "slow-host-is-robbed",
    "no host is waited for after a power cut",
    { powerUpMs: () => 0 },
    "plan-power-up",
  ),
  scenarioMutant("starts-do-not-wait", "guests start in any order", { startWaits: () => false }, "start-order"),
  scenarioMutant(
    "starts-wait-for-ever",
    "a guest waits forever for a dependency that never starts",
    { startWaits: () => true },
    "start-order-gives-up",
  ),
  scenarioMutant("running-is-up", "a dependency counts as up as soon as it runs", { isUp: () => true }, "start-order"),
  scenarioMutant(
    "crashes-without-pause",
    "a guest that crashes is restarted without a backoff",
    { crashPauseMs: () => 0 },
    "crashing",
  ),
  scenarioMutant(
    "crashing-guest-stays",
    "a guest that keeps crashing is not tried on another host",
    { triesAnotherHost: () => false },
    "crashing",
  ),
  scenarioMutant(
    "crashing-guest-wanders",
    "a guest that keeps crashing moves from host to host",
    { triesAnotherHost: (short) => short >= 3 },
    "crashing",
  ),
  scenarioMutant(
    "balance-at-any-time",
    "guests are rebalanced while a host is drained",
    { mayBalance: () => true },
    "balance-by-itself",
  ),
];
