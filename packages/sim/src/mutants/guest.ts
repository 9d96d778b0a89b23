import { guardRules } from "@berth/claims";
import { type DeadManCore, productionBuilds } from "../host/builds.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import { directedFleet } from "./directed-fleet.ts";
import { buildsWith, type Mutant, mutant, withRules } from "./mutant.ts";

/** The agent of h1 stalls between its report of a running guest and its claim, and h1 is then cloned. */
function clonedBeforeAdoption(eligible: readonly number[]): FleetSpec {
  const fleet = directedFleet([
    { atMs: 2_500, kind: "agent-stop", host: 0, forMs: 70_000 },
    { atMs: 20_000, kind: "clone", host: 4, of: 0, forMs: 40_000 },
  ]);
  return { ...fleet, guests: fleet.guests.map((guest) => ({ ...guest, eligible, runsAlreadyOn: [0] })) };
}

export const guestMutants: readonly Mutant[] = [
  mutant(
    { name: "no-dead-man", weakens: "nothing enforces the deadline when the agent is stopped", seeds: 100 },
    { builds: { ...productionBuilds, deadMan: inertDeadMan } },
  ),
  mutant(
    {
      name: "no-recheck",
      weakens: "a started guest is resumed without rechecking lease, claim and time",
      seeds: 400,
      generatorOptions: { kinds: ["slow-hypervisor", "hang", "power-loss", "partition", "freeze"] },
    },
    { builds: buildsWith({ mayResume: () => true, mustSuspend: () => false }), loop: { ignoresNotAfter: true } },
  ),
  withRules(
    {
      name: "unreported-is-off",
      weakens: "a guest that was never claimed starts although a host has not reported its domains",
      seeds: 100,
      generatorOptions: { adoption: true },
    },
    { awaitsReport: () => false },
  ),
  withRules(
    {
      name: "silent-copy-is-off",
      weakens: "a guest that was never claimed starts once the host that reported it has fallen silent",
      seeds: 100,
      generatorOptions: { adoption: true },
    },
    { awaitsReportedCopy: () => false, awaitsUnmanagedCopy: () => false },
  ),
  withRules(
    {
      name: "clone-reports-for-original",
      weakens: "a clone's report of its domains replaces that of its silent original",
      seeds: 0,
      directed: [clonedBeforeAdoption([0, 1, 2])],
    },
    { keepsReport: () => false },
  ),
  withRules(
    {
      name: "clone-claims-first",
      weakens: "a clone claims a guest that its silent original has not adopted yet",
      seeds: 0,
      directed: [clonedBeforeAdoption([0])],
    },
    { deniesClone: () => false },
  ),
  withRules(
    { name: "released-while-alive", weakens: "a release is proposed before the process is confirmed gone", seeds: 200 },
    { confirmedGone: () => true },
  ),
  withRules(
    {
      name: "reincarnated-while-alive",
      weakens: "a new incarnation begins before the guests of the old one are off",
      seeds: 400,
    },
    { mayReincarnate: () => true },
  ),
  withRules(
    {
      name: "no-kill",
      weakens: "the dead-man suspends and never kills",
      seeds: 400,
      generatorOptions: { kinds: ["hang", "partition", "agent-stop", "deaf", "mute"], timing: "adversarial" },
    },
    { killsUnconfirmed: () => false },
  ),
  withRules(
    {
      name: "unknown-is-stopped",
      weakens: "a guest whose state is not known counts as stopped",
      seeds: 400,
      generatorOptions: {
        kinds: ["hang", "slow-hypervisor", "partition", "agent-stop", "libvirtd-restart"],
        timing: "adversarial",
      },
    },
    { isStopped: (_guest, state) => state !== "running", isDrained: () => true, letsGoOfDisks: () => false },
  ),
  withRules(
    {
      name: "watchdog-always-fed",
      weakens: "the watchdog device is fed although a guest cannot be stopped",
      seeds: 400,
      generatorOptions: { profile: "lan-watchdog", kinds: ["unkillable", "partition", "agent-stop", "deaf", "mute"] },
    },
    { guard: { ...guardRules, givesVerdict: () => true } },
  ),
  mutant(
    {
      name: "no-watchdog",
      weakens: "hypervisor processes that cannot be killed, with `watchdog: none`",
      seeds: 200,
      generatorOptions: {
        profile: "lan",
        timing: "adversarial",
        kinds: ["unkillable", "partition", "agent-stop", "deaf", "mute"],
      },
    },
    {},
  ),
];

/** A dead-man that sends heartbeats and does nothing else, for the mutant that shows why the dead-man is needed. */
function inertDeadMan(): DeadManCore {
  let nextWakeMs = 0;
  return {
    frozen: [],
    holdback: undefined,
    undoneResumes: [],
    step: (_event, now) => {
      nextWakeMs = now.bootMs + 100;
    },
    takeReady: () => ({
      act: [],
      verdict: { coversMs: nextWakeMs, untilMs: Number.POSITIVE_INFINITY },
      notes: [],
      nextWakeMs,
    }),
  };
}
