import type { Host, HostInit } from "../base/host.ts";
import { productionRules } from "../rules/rules.ts";
import { HostMachine } from "./host-machine.ts";

export function createHost(init: HostInit): Host {
  return new HostMachine({ rules: productionRules }, init);
}
