import { matchesMax } from "@berth/claims";
import { type Diagnostic, type EnvironmentPromise, hypervisorOf } from "@berth/model";
import { dependenciesOf } from "@berth/policy";
import type { BerthConfig } from "@berth/runtime/config/berth-config";

export const fleetFindingCodes: ReadonlySet<string> = new Set([
  "FLEET_NOT_OWNED_STATE",
  "FLEET_OUTCOME_CLASSES",
  "FLEET_DEPENDS_ON",
  "FLEET_NAME_TWICE",
  "FLEET_CLASSES_MANY",
]);

export function fleetFindings(
  promises: readonly EnvironmentPromise[],
  { notOwnedState }: Pick<BerthConfig, "notOwnedState">,
): readonly Diagnostic[] {
  return [
    ...notOwnedFinding(promises, notOwnedState),
    ...promises.flatMap(outcomeFinding),
    ...dependencyFindings(promises),
    ...nameFindings(promises),
    ...classesFinding(promises),
  ];
}

/** Warns of dependencies on guests that are not promised to run. A start can wait only for guests to be up. */
function dependencyFindings(promises: readonly EnvironmentPromise[]): readonly Diagnostic[] {
  return dependenciesOf(promises).flatMap(({ promise: { kind, name, position }, on }) => {
    const idle = on.find((other) => other.kind === "guest" && other.state !== "create" && other.state !== "running");
    if (kind !== "guest" || idle === undefined) return [];
    const message = `${name} depends on ${idle.name}, which is promised ${idle.state}: a fleet ignores this dependency; promise it running, or remove it from depends_on`;
    return [{ severity: "warning", code: "FLEET_DEPENDS_ON", message, position }];
  });
}

/** Warns of one name used on two hypervisors. libvirt allows that, but a fleet identifies a guest by its name alone. */
function nameFindings(promises: readonly EnvironmentPromise[]): readonly Diagnostic[] {
  const first = new Map<string, EnvironmentPromise>();
  return promises.flatMap((promise) => {
    if (promise.kind !== "guest") return [];
    const { name, type, position } = promise;
    const earlier = first.get(name) ?? promise;
    first.set(name, earlier);
    if (hypervisorOf(earlier.type) === hypervisorOf(type)) return [];
    const message = `${name} is promised as both ${earlier.type} and ${type}: guest names are unique in a fleet, so only the last promise is kept; rename one of them`;
    const related = [{ position: earlier.position, message: "the other promise" }];
    return [{ severity: "warning", code: "FLEET_NAME_TWICE", message, position, related }];
  });
}

function classesFinding(promises: readonly EnvironmentPromise[]): readonly Diagnostic[] {
  const classes = new Map(promises.filter(({ kind }) => kind === "guest").map((p) => [p.hostClass, p.position]));
  const position = [...classes.values()][matchesMax];
  if (position === undefined) return [];
  const message =
    `guests have ${classes.size} different values of environment_host, but a host advertises at most ${matchesMax} matching values: ` +
    "guests with the other values move to it late or not at all; use one class for guests that may run on the same hosts";
  return [{ severity: "warning", code: "FLEET_CLASSES_MANY", message, position }];
}

/**
 * A suspended second copy would be one manual resume from split brain, and would have to be started without a claim.
 */
function notOwnedFinding(
  promises: readonly EnvironmentPromise[],
  notOwnedState: BerthConfig["notOwnedState"],
): readonly Diagnostic[] {
  if (notOwnedState !== "suspended") return [];
  const first = promises.find(
    ({ kind, state, action }) =>
      kind === "guest" && (state === "create" || state === "running") && action.policy === "fix",
  );
  if (first === undefined) return [];
  return [
    {
      severity: "warning",
      code: "FLEET_NOT_OWNED_STATE",
      message:
        "not_owned_state is suspended, which has no effect in a fleet: a guest is down on every host that does not own it, " +
        "because a suspended second copy could be resumed manually; set it to down, or remove it",
      position: first.position,
    },
  ];
}

function outcomeFinding({ kind, name, classes, position }: EnvironmentPromise): readonly Diagnostic[] {
  const defined = [...new Set(Object.values(classes).flat())];
  if (defined.length === 0) return [];
  const names = defined.length === 1 ? `class ${defined[0]}` : `classes ${defined.join(", ")}`;
  return [
    {
      severity: "warning",
      code: "FLEET_OUTCOME_CLASSES",
      message:
        `${kind} ${name} defines ${names} by its outcome, which a fleet does not support: a guest's outcome is ` +
        "known only after the ownership protocol has run. Promises that depend on such a class are skipped; they work with `berth converge` on a standalone host",
      position,
    },
  ];
}
