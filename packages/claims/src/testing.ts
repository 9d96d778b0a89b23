/** For the simulator and tests only: the same state machines with replaceable rules. No product imports this. */

import type { Host, HostInit } from "./base/host.ts";
import { DeadMan } from "./dead-man/dead-man.ts";
import { HostMachine } from "./host/host-machine.ts";
import type { Rules } from "./rules/rules.ts";

export { pinOf } from "./formats/run-id.ts";
export { productionRules, type Rules } from "./rules/rules.ts";

export function createHostWith(init: HostInit, rules: Rules): Host {
  return new HostMachine({ rules }, init);
}

export function createDeadManWith(rules: Rules): DeadMan {
  return new DeadMan({ rules });
}
