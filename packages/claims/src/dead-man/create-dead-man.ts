import { productionRules } from "../rules.ts";
import { DeadMan } from "./dead-man.ts";

/** Creates the dead-man's state machine. It always uses the production rules. */
export function createDeadMan(): DeadMan {
  return new DeadMan({ rules: productionRules });
}
