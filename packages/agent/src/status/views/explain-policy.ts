/** Explanation steps for whether a guest may and can run on a host, in order of precedence. */

import type { GuestId, HostId } from "@berth/claims";
import { type EnvironmentPromise, formatPosition } from "@berth/model";
import { driftTag } from "@berth/p2p/agent-notice";
import type { PolicyInForce } from "../../core/policy-in-force.ts";
import { startCommand, stoppedOf, stoppedText } from "../../membership/stops.ts";
import { placementKey } from "../../policy/placement-key.ts";
import { promisedMemoryKib } from "../../policy/promised-definition.ts";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { ExplainStep } from "../items/status-items.ts";
import { admissionOf } from "./admission.ts";
import type { ExplainContext } from "./explain-context.ts";
import { reportsReadiness, startObstacle } from "./failover.ts";
import { itemsOf } from "./fleet-guests.ts";
import { freeMemory } from "./free-memory.ts";
import { matchingHosts } from "./host-views.ts";
import type { Reachability } from "./reachability.ts";

export function explainPolicy(context: ExplainContext): ExplainStep[] {
  const promise = context.known?.promise;
  if (context.on.member?.hypervisor === false) return [hypervisorStep(context)];
  if (promise === undefined) return [noPromise(context)];
  return [
    promised(promise, context.snapshot),
    ...stopSteps(context),
    classStep(promise, context),
    definitionStep(promise, context),
    hypervisorStep(context),
    ...readinessSteps(context),
    capacityStep(promise, context),
    ...startSteps(context),
  ];
}

function stopSteps({ snapshot, guest }: ExplainContext): ExplainStep[] {
  const stopped = stoppedOf(snapshot, guest);
  if (stopped === undefined) return [];
  return [{ check: "stop", verdict: "no", text: `it is ${stoppedText(stopped)} (\`${startCommand(guest)}\`)` }];
}

/** A missing promise is inconclusive for another host, which may have a different policy. */
function noPromise({ known, snapshot: { policy, self }, guest, on }: ExplainContext): ExplainStep {
  const what = missingPromiseText(policy, self, guest);
  if (known === undefined) {
    return {
      check: "promise",
      verdict: "no",
      text: `${what}, and no host in the fleet reports a guest of this name`,
    };
  }
  const others = known.adverts
    .filter(({ origin, advert }) => origin !== self && advert.promised)
    .map(({ origin }) => origin);
  const theirs = others.length === 0 ? "" : `; that of ${others.join(", ")} does`;
  return { check: "promise", verdict: on.self ? "no" : "unknown", text: `${what}${theirs}` };
}

function missingPromiseText({ generation, guarded }: PolicyInForce, self: HostId, guest: GuestId): string {
  if (generation === 0) return `${self} has no policy in force`;
  const promise = guarded.find(({ name }) => name === guest);
  if (promise === undefined) return `the policy of ${self} does not name ${guest}`;
  return `policy promises ${guest} under a class guard or condition that is false on ${self} (${formatPosition(promise.position)})`;
}

function promised(promise: EnvironmentPromise, { policy }: AgentSnapshot): ExplainStep {
  const { state, bundle, position } = promise;
  const where = `${formatPosition(position)}, bundle ${bundle}`;
  const old = policy.bad ? "; the newest policy has errors, so the previous one is in force" : "";
  if (state === "delete" || state === "down") {
    return { check: "promise", verdict: "no", text: `policy wants it ${state} everywhere (${where})${old}` };
  }
  return { check: "promise", verdict: "yes", text: `policy promises it "${state}" (${where})${old}` };
}

function classStep(promise: EnvironmentPromise, { on, snapshot }: ExplainContext): ExplainStep {
  const { hostClass, hostHolds } = promise;
  if (on.self) {
    const verdict = hostHolds ? "yes" : "no";
    return {
      check: "class",
      verdict,
      text: `class ${hostClass} ${hostHolds ? "is defined" : "is not defined"} on ${on.host}`,
    };
  }
  if (!on.isReachable || on.advert === undefined)
    return { check: "class", verdict: "unknown", text: on.silence || noReportText(on) };
  if (on.advert.matches.includes(placementKey(hostClass))) {
    return {
      check: "class",
      verdict: "yes",
      text: `${on.host} reports that class ${hostClass} is defined there and that it may run the guest`,
    };
  }
  const others = matchingHosts(promise, snapshot);
  const where = others.length === 0 ? "no reachable host may" : `${others.join(", ")} may`;
  return {
    check: "class",
    verdict: "no",
    text: `${on.host} is not eligible for class ${hostClass}: the class is not defined there, or the hypervisor or image is missing (${where} run it)`,
  };
}

function noReportText({ host }: Reachability): string {
  return `${host} has not reported its status yet`;
}

function definitionStep(promise: EnvironmentPromise, { on, known, snapshot }: ExplainContext): ExplainStep {
  const check = "definition";
  if (!on.self) {
    const waiting =
      snapshot.troubles?.get(on.host)?.pending?.filter(({ name, tag }) => name === promise.name && tag !== driftTag) ??
      [];
    if (!on.isReachable || waiting.length === 0)
      return { check, verdict: "unknown", text: `whether it is defined on ${on.host} is only known there` };
    const text = `defined on ${on.host}; pending until its next start: ${waiting.map(({ what }) => what).join("; ")}`;
    return { check, verdict: "yes", text };
  }
  const problem = promise.resources.spec?.problem;
  if (problem !== undefined) return { check, verdict: "no", text: problem };
  const report = snapshot.lastPass?.promises.find(({ kind, name }) => kind === "guest" && name === promise.name);
  if (report?.failure !== undefined)
    return { check, verdict: "no", text: `the last convergence run failed for it: ${report.failure.message}` };
  if (known?.domain !== undefined) {
    const pending = report?.pending.length ?? 0;
    const waits = pending === 0 ? "" : `; ${pending} of its settings are pending until its next start`;
    return { check, verdict: "yes", text: `defined in the hypervisor of ${on.host}${waits}` };
  }
  return { check, verdict: "yes", text: "not defined here yet; a start on this host defines it first" };
}

function hypervisorStep({ on, snapshot }: ExplainContext): ExplainStep {
  const check = "hypervisor";
  if (on.member?.hypervisor === false)
    return { check, verdict: "no", text: `${on.host} is a witness and runs no guests` };
  if (on.self) {
    const { hypervisorProblem } = snapshot;
    if (hypervisorProblem !== undefined)
      return { check, verdict: "no", text: `the hypervisor is not responding: ${hypervisorProblem}` };
    return { check, verdict: "yes", text: "the hypervisor is responding" };
  }
  if (!on.isReachable || on.advert === undefined)
    return { check, verdict: "unknown", text: on.silence || noReportText(on) };
  const verdict = on.advert.hypervisor ? "yes" : "no";
  return {
    check,
    verdict,
    text: `the hypervisor of ${on.host} ${on.advert.hypervisor ? "is responding" : "is not responding"}`,
  };
}

/** Returns a step only if the host is not known to be ready. */
function readinessSteps({ guest, on: { host, isReachable }, snapshot }: ExplainContext): ExplainStep[] {
  const check = "ready";
  const obstacle = startObstacle(snapshot, host, guest);
  if (!isReachable || snapshot.readiness === undefined) return [];
  if (!reportsReadiness(snapshot, host))
    return [{ check, verdict: "unknown", text: `${host} has not reported whether it could start it` }];
  const unchecked = snapshot.recordOf?.(guest)?.extension?.unchecked?.join(", ");
  if (obstacle === undefined)
    return unchecked
      ? [
          {
            check: "unchecked",
            verdict: "yes",
            text: `Berth does not check whether ${host} has what ${unchecked} needs`,
          },
        ]
      : [];
  const isUnknown = obstacle.kind === "unknown" || obstacle.kind === "unchecked";
  return [{ check, verdict: isUnknown ? "unknown" : "no", text: obstacle.why }];
}

function capacityStep(promise: EnvironmentPromise, { on, snapshot, known }: ExplainContext): ExplainStep {
  const check = "room";
  const { host } = on;
  const { draining, cordoned } = admissionOf(on, snapshot) ?? {};
  if (draining === true) {
    return { check, verdict: "no", text: `${host} is being drained and accepts no guests` };
  }
  if (cordoned === true && known?.claim?.claim.owner !== host)
    return { check, verdict: "no", text: `${host} is cordoned and accepts no new guests` };
  const free = freeMemory(on);
  switch (free.kind) {
    case "unknown":
      return { check, verdict: "unknown", text: `the free memory of ${host} is unknown` };
    case "unlimited":
      return { check, verdict: "yes", text: `${host} has no memory limit and is not being drained` };
    case "known": {
      const needs = (promise.kind === "guest" ? promisedMemoryKib(promise) : undefined) ?? 0;
      const isThere = known?.claim?.claim.owner === host;
      if (isThere || needs <= free.kib) {
        return { check, verdict: "yes", text: `${host} has ${mebibytes(free.kib)} free and is not being drained` };
      }
      return {
        check,
        verdict: "no",
        text: `it needs ${mebibytes(needs)} of memory, and ${host} has ${mebibytes(free.kib)} that is neither used nor assigned (\`memory_overcommit\`)`,
      };
    }
  }
}

function startSteps({ guest, on, snapshot, known, reachability }: ExplainContext): ExplainStep[] {
  const fault = snapshot.troubles?.get(on.host)?.guests.find((each) => each.guest === guest);
  const copies = known === undefined ? [] : itemsOf(known, snapshot, reachability);
  if (fault === undefined || copies.some(({ host, state }) => host === on.host && state === "running")) return [];
  return [{ check: "start", verdict: "no", text: `its last start on ${on.host} failed: ${fault.why}` }];
}

function mebibytes(kib: number): string {
  return `${Math.floor(kib / 1024)} MiB`;
}
