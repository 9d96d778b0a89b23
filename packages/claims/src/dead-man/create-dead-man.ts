import { productionRules } from "../rules.ts";
import { DeadMan } from "./dead-man.ts";

export function createDeadMan(): DeadMan {
  return new DeadMan({ rules: productionRules });
}
