import type { Host, HostInit } from "./host.ts";
import { HostMachine } from "./host-machine.ts";
import { productionRules } from "./rules.ts";

/** Creates a host's protocol state machine. It always uses the production rules. */
export function createHost(init: HostInit): Host {
  return new HostMachine({ rules: productionRules }, init);
}
