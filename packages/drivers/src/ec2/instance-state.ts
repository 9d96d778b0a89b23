/** From EC2's state names to what they mean for a guest. */
import type { Instance } from "@aws-sdk/client-ec2";
import { type KnownInstance, suspendedTag, tagOn } from "./instance-list.ts";

export type InstanceState = "running" | "stopping" | "stopped" | "suspended" | "unknown";

/** One that begins to run is running: it costs money from then on. */
export function stateOf(instance: KnownInstance): InstanceState {
  const name = instance.State?.Name;
  if (name === "pending" || name === "running") return "running";
  if (name === "stopping") return name;
  if (name !== "stopped") return "unknown";
  return tagOn(instance, suspendedTag) === undefined ? "stopped" : "suspended";
}

/** Why a guest with these instances has no known state; `undefined` if it has one. */
export function whyStateUnknown(name: string, instances: readonly KnownInstance[]): string | undefined {
  const [first] = instances;
  const ids = instances.map(({ InstanceId }) => InstanceId).join(", ");
  if (instances.length > 1) {
    return `${name} has several instances, and none of them is touched: ${ids}; terminate all but one, or remove their berth:guest tag`;
  }
  if (first === undefined || stateOf(first) !== "unknown") return undefined;
  return `the instance ${ids} is in the unrecognized state "${first.State?.Name ?? ""}"`;
}

/** The cloud's reason for the last change of state. */
export function reasonText({ StateReason, StateTransitionReason }: Instance): string {
  return StateReason?.Message || StateReason?.Code || StateTransitionReason || "the cloud gives no reason";
}
