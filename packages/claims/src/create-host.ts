import type { Host, HostInit } from "./host.ts";
import { HostMachine } from "./host-machine.ts";
import { productionRules } from "./rules.ts";

export function createHost(init: HostInit): Host {
  return new HostMachine({ rules: productionRules }, init);
}
