/** These checks run on literals and again on evaluated promises, with identical messages so that duplicates merge. */
import { isNetworkType } from "@berth/model";
import type { FindingExtras } from "../evaluate/finding-list.ts";
import type { Attribute } from "../syntax/ast.ts";

export interface CombinationProblem {
  readonly code: string;
  readonly message: string;
  readonly extras: FindingExtras;
}

export const sizeAttributes = ["env_cpus", "env_memory", "env_disk"] as const;

/** CFEngine skips a promise that combines a size with `env_spec`, and reports it as kept. */
export function definitionAndSize(size: Attribute, definition: Attribute): CombinationProblem {
  const message = `${size.name.text} and a definition are mutually exclusive: the definition already sets this; remove one of them`;
  const related = [{ position: definition.value.position, message: "the definition is given here" }];
  return { code: "GUEST_SPEC_AND_SIZE", message, extras: { related } };
}

export function suspendedNetwork(type: string, state: string): CombinationProblem | undefined {
  if (!isNetworkType(type) || state !== "suspended") return undefined;
  const message = "a network cannot be suspended; it can be running or down";
  return { code: "GUEST_NETWORK_SUSPENDED", message, extras: { hint: "down" } };
}
