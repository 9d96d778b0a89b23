/** For the simulator and tests only: the same state machines with replaceable rules. No product imports this. */
import { DeadMan } from "./dead-man/dead-man.ts";
import type { Host, HostInit } from "./host.ts";
import { HostMachine } from "./host-machine.ts";
import type { Rules } from "./rules.ts";

export { productionRules, type Rules } from "./rules.ts";

export function createHostWith(init: HostInit, rules: Rules): Host {
  return new HostMachine({ rules }, init);
}

export function createDeadManWith(rules: Rules): DeadMan {
  return new DeadMan({ rules });
}
export { fleetShutdownSubject } from "./hold/announcements.ts";
