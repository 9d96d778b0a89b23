/**
 * Detects attributes that are valid alone but not together. The check runs on literals before evaluation and again on
 * each evaluated promise, with identical messages so that duplicates are merged.
 */
import { isNetworkType } from "@berth/model";
import type { FindingExtras } from "../evaluate/finding-list.ts";
import type { Attribute } from "../syntax/ast.ts";

/** A diagnostic without its position. */
export interface CombinationProblem {
  readonly code: string;
  readonly message: string;
  readonly extras: FindingExtras;
}

/** Attributes of `body environment_resources` that conflict with `env_spec`. */
export const sizeAttributes = ["env_cpus", "env_memory", "env_disk"] as const;

/**
 * Builds the error for a size attribute combined with `env_spec`. CFEngine skips such a promise and reports it as kept.
 */
export function definitionAndSize(size: Attribute, definition: Attribute): CombinationProblem {
  const message = `${size.name.text} and a definition are mutually exclusive: the definition already sets this; remove one of them`;
  const related = [{ position: definition.value.position, message: "the definition is given here" }];
  return { code: "GUEST_SPEC_AND_SIZE", message, extras: { related } };
}

/** Returns an error if a network is promised to be `suspended`. */
export function suspendedNetwork(type: string, state: string): CombinationProblem | undefined {
  if (!isNetworkType(type) || state !== "suspended") return undefined;
  const message = "a network cannot be suspended; it can be running or down";
  return { code: "GUEST_NETWORK_SUSPENDED", message, extras: { hint: "down" } };
}
