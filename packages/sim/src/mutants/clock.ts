import { type Mutant, withRules } from "./mutant.ts";

export const clockMutants: readonly Mutant[] = [
  withRules(
    {
      name: "lease-from-ack",
      weakens: "the lease is timed from the reply instead of from the request",
      seeds: 200,
      generatorOptions: { timing: "adversarial", kinds: ["delay", "mute", "partition", "one-way", "weather"] },
    },
    { leaseStart: (_sent, acked) => acked },
  ),
  withRules(
    {
      name: "grant-without-kill-budget",
      weakens: "D_A = T_fence: no time for suspend, kill and watchdog",
      seeds: 200,
      generatorOptions: { timing: "adversarial" },
    },
    { grantMs: (profile) => profile.fenceMs },
  ),
  withRules(
    { name: "no-quarantine", weakens: "a restarted voter responds immediately, without a quarantine", seeds: 200 },
    { quarantineMs: () => 0 },
  ),
  withRules(
    {
      name: "monotonic-holder",
      weakens: "the holder uses the clock that stops while the host is suspended",
      seeds: 200,
    },
    { holderPassed: (deadline, now) => now.monoMs >= deadline.monoMs },
  ),
];
