import { productionRules } from "../rules/rules.ts";
import { DeadMan } from "./dead-man.ts";

export function createDeadMan(): DeadMan {
  return new DeadMan({ rules: productionRules });
}
