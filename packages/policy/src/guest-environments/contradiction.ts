/** Differing promises for one guest or network would undo each other in every convergence run, so they are an error. */
import { type Diagnostic, type EnvironmentPromise, hypervisorOf } from "@berth/model";

export function environmentKey({ kind, type, name }: EnvironmentPromise): string {
  return `${kind} ${hypervisorOf(type)} ${name}`;
}

export function contradictionOf(earlier: EnvironmentPromise, later: EnvironmentPromise): Diagnostic | undefined {
  const difference = firstDifference(earlier, later);
  if (difference === undefined) return undefined;
  return {
    severity: "error",
    code: "GUEST_CONTRADICTION",
    message: `${later.name} is promised twice and the two differ in ${difference}; each would keep undoing the other`,
    position: later.position,
    related: [{ position: earlier.position, message: "the other promise" }],
  };
}

function firstDifference(left: EnvironmentPromise, right: EnvironmentPromise): string | undefined {
  const pairs: readonly [string, unknown, unknown][] = [
    ["environment_state", left.state, right.state],
    ["environment_host", left.hostClass, right.hostClass],
    ["environment_resources", withoutPosition(left), withoutPosition(right)],
    ["environment_interface", "interface" in left ? left.interface : 0, "interface" in right ? right.interface : 0],
    ["action", left.action, right.action],
    ["meta", [...left.meta].sort(), [...right.meta].sort()],
  ];
  return pairs.find(([, one, other]) => JSON.stringify(one) !== JSON.stringify(other))?.[0];
}

function withoutPosition(promise: EnvironmentPromise): unknown {
  return { ...promise.resources, spec: promise.resources.spec?.xml };
}
