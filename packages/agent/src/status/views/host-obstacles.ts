/** Finds the conditions of `obstacleTo` in an agent's snapshot, and describes each of them. */

import {
  advertisedConditions,
  type Conditions,
  type GuestId,
  type HostId,
  type Obstacle,
  readinessConditions,
} from "@berth/claims";
import { hostHold } from "@berth/fleet/membership/holds";
import { startCommand, stoppedOf, stoppedText } from "@berth/fleet/membership/stops";
import { placementKey } from "@berth/host-policy/placement-key";
import type { PolicyInForce } from "@berth/host-policy/policy-in-force";
import { promisedMemoryKib } from "@berth/host-policy/promised-definition";
import { type EnvironmentPromise, formatCount, formatPosition, formatSize } from "@berth/model";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { ExplainStep } from "../items/status-items.ts";
import { admissionOf } from "./admission.ts";
import type { ExplainContext } from "./explain-context.ts";
import { startObstacle } from "./failover.ts";
import { freeMemory } from "./free-memory.ts";
import { matchingHosts } from "./host-views.ts";
import { memoizePerSnapshot } from "./memoize.ts";

type Subject = Omit<ExplainContext, "reachability">;

export function conditionsOn({ snapshot, guest, known, on }: Subject): Conditions {
  const promise = known?.promise;
  const always = {
    unreachable: !on.isReachable,
    witness: on.member?.hypervisor === false,
    ...readinessConditions(startObstacle(snapshot, on.host, guest)),
  };
  // Another host may have a different policy.
  if (promise === undefined) return { ...always, unpromised: on.self || known === undefined };
  const { draining, cordoned } = admissionOf(on, snapshot) ?? {};
  const [free, isNew] = [freeMemory(on), known?.claim?.claim.owner !== on.host];
  const { hypervisorProblem, claims } = snapshot;
  const reported = on.self
    ? { class: !promise.hostHolds, hypervisor: hypervisorProblem !== undefined, lease: claims.leaseRemainingMs <= 0 }
    : advertisedConditions(on.isReachable ? on.advert : undefined, placementKey(promise.hostClass));
  return {
    ...always,
    ...reported,
    down: promise.state === "delete" || promise.state === "down",
    stopped: stoppedOf(snapshot, guest) !== undefined,
    draining,
    cordoned: cordoned && isNew,
    held: hostHold(claims, on.host) !== undefined,
    memory: isNew && free.kind === "known" && neededKib(promise) > free.kib,
  };
}

/** An explanation has several steps for one subject. */
const knownConditions = memoizePerSnapshot(conditionsOn);

/** Returns a failed step of `berth explain` for the first of these obstacles that holds. */
export function failedStep(
  subject: Subject,
  check: ExplainStep["check"],
  ...obstacles: Obstacle[]
): ExplainStep | undefined {
  const conditions = knownConditions(subject);
  const obstacle = obstacles.find((each) => conditions[each]);
  return obstacle && { check, verdict: "no", text: describeObstacle(obstacle, subject) };
}

export function describeObstacle(obstacle: Obstacle, subject: Subject): string {
  const { snapshot, guest, known, on } = subject;
  const [{ host, self }, promise, stopped] = [on, known?.promise, stoppedOf(snapshot, guest)];
  if (obstacle === "down" && promise)
    return `policy wants it ${promise.state} everywhere ${promiseSource(promise, snapshot)}`;
  if (obstacle === "stopped" && stopped) return `it is ${stoppedText(stopped)} (\`${startCommand(guest)}\`)`;
  if (obstacle === "class" && promise) return missingClassText(promise, subject);
  switch (obstacle) {
    case "unreachable":
      return `it is unreachable (${on.silence})`;
    case "witness":
      return `${host} is a witness and runs no guests`;
    case "unpromised":
      return unpromisedText(subject);
    case "draining":
      return `${host} is being drained and accepts no guests`;
    case "cordoned":
      return `${host} is cordoned and accepts no new guests`;
    case "hypervisor":
      return self
        ? `the hypervisor is not responding: ${snapshot.hypervisorProblem}`
        : `the hypervisor of ${host} is not responding`;
    case "lease":
      return self ? `this host has no lease: ${votersText(snapshot)}` : `${host} reports that it has no lease`;
    case "memory":
      return `it needs ${mebibytes(neededKib(promise))} of memory, and ${host} has ${mebibytes(on.advert?.memoryFreeKib ?? 0)} that is neither used nor assigned (\`memory_overcommit\`)`;
    default:
      return startObstacle(snapshot, host, guest)?.why ?? `${host} is ${obstacle}`;
  }
}

export function promiseSource({ bundle, position }: EnvironmentPromise, { policy }: AgentSnapshot): string {
  const old = policy.bad ? "; the newest policy has errors, so the previous one is in force" : "";
  return `(${formatPosition(position)}, bundle ${bundle})${old}`;
}

export function votersText({ claims: { votersHeard, votersNeeded } }: AgentSnapshot): string {
  return `${formatCount(votersHeard, "voter")} reachable, ${votersNeeded} needed`;
}

export function mebibytes(kib: number): string {
  return formatSize(kib * 1024, { unitMin: "MiB", unitMax: "MiB", round: Math.floor });
}

function neededKib(promise: EnvironmentPromise | undefined): number {
  return (promise?.kind === "guest" ? promisedMemoryKib(promise) : undefined) ?? 0;
}

function missingClassText(promise: EnvironmentPromise, { on, snapshot }: Subject): string {
  if (on.self) return `class ${promise.hostClass} is not defined on ${on.host}`;
  const others = matchingHosts(promise, snapshot).join(", ") || "no reachable host";
  return `${on.host} is not eligible for class ${promise.hostClass}: the class is not defined there, or the hypervisor or image is missing (${others} may run it)`;
}

function unpromisedText({ known, snapshot: { policy, self }, guest }: Subject): string {
  const what = missingPromiseText(policy, self, guest);
  if (known === undefined) return `${what}, and no host in the fleet reports a guest of this name`;
  const others = known.adverts.flatMap(({ origin, advert }) => (origin !== self && advert.promised ? origin : []));
  return others.length === 0 ? what : `${what}; that of ${others.join(", ")} does`;
}

function missingPromiseText({ generation, guarded }: PolicyInForce, self: HostId, guest: GuestId): string {
  if (generation === 0) return `${self} has no policy in force`;
  const promise = guarded.find(({ name }) => name === guest);
  if (promise === undefined) return `the policy of ${self} does not name ${guest}`;
  return `policy promises ${guest} under a class guard or condition that is false on ${self} (${formatPosition(promise.position)})`;
}
