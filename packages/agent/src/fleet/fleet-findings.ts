/**
 * What a policy or a setting asks for that a fleet does not do. On one host both have an effect, so they are no mistakes; a fleet that says nothing
 * about them would be wrong. Shown by `berth check` on a host of a fleet, by its agent's status, and in its log.
 */
import { matchesMost } from "@berth/claims";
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

/** Warnings; none where nothing of the kind is asked for. */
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

/** A start waits for guests to be up, never for one to be off. */
function dependencyFindings(promises: readonly EnvironmentPromise[]): readonly Diagnostic[] {
  return dependenciesOf(promises).flatMap(({ promise: { kind, name, position }, on }) => {
    const idle = on.find((other) => other.kind === "guest" && other.state !== "create" && other.state !== "running");
    if (kind !== "guest" || idle === undefined) return [];
    const message = `${name} depends on ${idle.name}, which is promised ${idle.state}: a fleet does not wait for that; let it run, or take it out of depends_on`;
    return [{ severity: "warning", code: "FLEET_DEPENDS_ON", message, position }];
  });
}

/** A fleet knows a guest by its name alone, and libvirt by its hypervisor too. */
function nameFindings(promises: readonly EnvironmentPromise[]): readonly Diagnostic[] {
  const first = new Map<string, EnvironmentPromise>();
  return promises.flatMap((promise) => {
    if (promise.kind !== "guest") return [];
    const { name, type, position } = promise;
    const earlier = first.get(name) ?? promise;
    first.set(name, earlier);
    if (hypervisorOf(earlier.type) === hypervisorOf(type)) return [];
    const message = `${name} is promised as ${earlier.type} and as ${type}: in a fleet a name is one guest, and only the last of them is kept; give one of them another name`;
    const related = [{ position: earlier.position, message: "the other promise" }];
    return [{ severity: "warning", code: "FLEET_NAME_TWICE", message, position, related }];
  });
}

/** Hosts tell each other for which classes they may run guests, and only so many: once, at the first class beyond that. */
function classesFinding(promises: readonly EnvironmentPromise[]): readonly Diagnostic[] {
  const classes = new Map(promises.filter(({ kind }) => kind === "guest").map((p) => [p.hostClass, p.position]));
  const position = [...classes.values()][matchesMost];
  if (position === undefined) return [];
  const message =
    `guests have ${classes.size} different values of environment_host, and a host that matches more than ${matchesMost} of them tells the others of ` +
    "so many only: guests of the rest are handed over to it late or not at all; give guests that may run on the same hosts the same class";
  return [{ severity: "warning", code: "FLEET_CLASSES_MANY", message, position }];
}

/**
 * Once, at the first promise that it would be about. A suspended copy beside the running one is one resume by hand away from a second run, and on the
 * way there it would have to be created by a host without a claim; so the protocol knows no such copy.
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
        "for a suspended second copy could be resumed by hand; set it to down, or leave it out",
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
        `${kind} ${name} defines ${names} by its outcome, which the agent of a fleet does not: what becomes of a guest is ` +
        "known only when the protocol is through with it. Promises that wait for such a class are not made; `berth converge` on a host without a fleet makes them",
      position,
    },
  ];
}
