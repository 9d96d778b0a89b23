import { productionRules, type Rules } from "@berth/claims/testing";
import { type Mutant, scenarioMutant } from "./mutant.ts";

function siteMutant(name: string, weakens: string, rules: Partial<Rules["shutdown"]>, ...scenarios: string[]): Mutant {
  return scenarioMutant(name, weakens, { shutdown: { ...productionRules.shutdown, ...rules } }, ...scenarios);
}

export const siteMutants: readonly Mutant[] = [
  siteMutant(
    "voters-leave-first",
    "a host powers off as soon as its own guests are off",
    { waitsForOthers: () => false },
    "site-powers-off-at-once",
  ),
  siteMutant(
    "power-off-without-long-leases",
    "a voter takes the quorum away from hosts that stay",
    { coversOthers: () => false },
    "site-powers-off-in-turn",
  ),
  siteMutant(
    "quarantined-voter-keeps-the-quorum",
    "a voter leaves the quorum to one that has just booted",
    { reliesOnVoter: () => true },
    "power-off-after-a-reboot",
    "restart-after-a-reboot",
  ),
  siteMutant(
    "waiting-host-is-not-reported",
    "a voter leaves the quorum to one that does not admit a rebooted host yet",
    { reportsWaitingHost: () => false },
    "power-off-while-a-voter-makes-a-host-wait",
  ),
  scenarioMutant(
    "old-claim-outranks-a-running-copy",
    "a host that boots with a gossip claim starts a second copy",
    { claimYieldsTo: () => false },
    "gossip-owner-boots-late",
  ),
  siteMutant(
    "long-leases-outlast-the-gap",
    "the long leases continue although the quorum is back",
    { endsCover: () => false },
    "site-regains-its-quorum",
  ),
  siteMutant(
    "boot-ends-the-long-leases",
    "a host that has just booted ends the long leases while the voters are leaving",
    { trustsFirstLease: () => true },
    "boot-as-the-voters-leave",
  ),
  siteMutant(
    "long-lease-is-requested-late",
    "a host that has just booted asks for its long lease after the voters have left",
    { asksWithFirstLease: () => false },
    "boot-as-the-voters-leave",
  ),
  siteMutant(
    "lease-return-is-forgotten",
    "the last host to power off waits for its own long lease at its next boot",
    { repeatsLeaseReturn: () => false },
    "site-powers-off-in-turn",
  ),
  siteMutant(
    "stops-in-any-order",
    "a guest shuts down before those that depend on it",
    { awaitsDependents: () => false },
    "fleet-shutdown",
  ),
  siteMutant(
    "paused-guest-is-destroyed",
    "a shutdown destroys a guest that an operator has paused",
    { resumesFirst: () => false },
    "fleet-shutdown-of-a-paused-guest",
  ),
  siteMutant(
    "shutdown-outlasts-a-boot",
    "the guests stay off when the power returns",
    { endsAtBoot: () => false },
    "fleet-shutdown",
    "fleet-shutdown-and-a-late-host",
  ),
  siteMutant(
    "slot-is-overwritten",
    "a run takes the maintenance slot from another",
    { mayWriteSlot: () => true },
    "maintenance-slot",
  ),
];
