import { productionRules, type Rules } from "@berth/claims/testing";
import { type Mutant, scenarioMutant } from "./mutant.ts";

const weakened = (rules: Partial<Rules["lateWrites"]>) => ({ lateWrites: { ...productionRules.lateWrites, ...rules } });

/** Mutants that weaken protocol step 28. Its other rules are weakened in `packages/claims/test/dead-man`. */
export const lateWriteMutants: readonly Mutant[] = [
  scenarioMutant(
    "never-holds-back",
    "a guest with writes in the kernel always resets its host",
    weakened({ holdsBack: () => false }),
    "holdback-switch-reboot",
  ),
  scenarioMutant(
    "held-back-unchecked",
    "a guest counts as stopped although no check finds its paths blocked",
    weakened({ isHeldBack: () => true }),
    "holdback-refused",
  ),
  scenarioMutant(
    "leak-is-forgotten",
    "a guest counts as stopped again once a removed block is restored",
    weakened({ hasLeaked: () => false }),
    "holdback-reload",
  ),
  scenarioMutant(
    "released-after-a-fence",
    "the paths are unblocked once the host has learned of its fence",
    weakened({ mayRelease: (isLeased, isFenced) => isLeased || isFenced }),
    "holdback-fenced",
  ),
  scenarioMutant(
    "fenced-host-lingers",
    "a fenced host waits for an operator although no guest works there",
    weakened({ resetsAfterFence: () => false }),
    "holdback-fenced",
  ),
  scenarioMutant(
    "reset-despite-working-guests",
    "a fenced host resets although a guest on other storage still works",
    weakened({ resetsAfterFence: () => true }),
    "holdback-fenced-beside-pins",
  ),
  scenarioMutant(
    "bystander-keeps-running",
    "a pinned guest keeps executing on blocked storage",
    weakened({ freezesBystander: () => false }),
    "holdback-switch-reboot",
  ),
];
