import type { Instance } from "@aws-sdk/client-ec2";
import { type KnownInstance, suspendedTag, tagOn } from "./instance-list.ts";

export type InstanceState = "running" | "stopping" | "stopped" | "suspended" | "unknown";

/** A pending instance counts as running, because it costs money from then on. */
export function stateOf(instance: KnownInstance): InstanceState {
  const name = instance.State?.Name;
  if (name === "pending" || name === "running") return "running";
  if (name === "stopping") return name;
  if (name !== "stopped") return "unknown";
  return tagOn(instance, suspendedTag) === undefined ? "stopped" : "suspended";
}

/** Returns why the state of a guest with these instances is unknown, or `undefined` if the state is known. */
export function whyStateUnknown(name: string, instances: readonly KnownInstance[]): string | undefined {
  const [first] = instances;
  const ids = instances.map(({ InstanceId }) => InstanceId).join(", ");
  if (instances.length > 1) {
    return `${name} has several instances, and none of them is touched: ${ids}; terminate all but one, or remove their berth:guest tag`;
  }
  if (first === undefined || stateOf(first) !== "unknown") return undefined;
  return `the instance ${ids} is in the unrecognized state "${first.State?.Name ?? ""}"`;
}

export function reasonText({ StateReason, StateTransitionReason }: Instance): string {
  return StateReason?.Message || StateReason?.Code || StateTransitionReason || "the cloud gives no reason";
}
