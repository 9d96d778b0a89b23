/** Explanation steps for whether a guest may and can run on a host, in order of precedence. */

import type { EnvironmentPromise } from "@berth/model";
import { driftTag } from "@berth/p2p/agent-notice";
import type { ExplainStep } from "../items/status-items.ts";
import type { ExplainContext } from "./explain-context.ts";
import { reportsReadiness, startObstacle } from "./failover.ts";
import { itemsOf } from "./fleet-guests.ts";
import { freeMemory } from "./free-memory.ts";
import { describeObstacle, failedStep, mebibytes, promiseSource } from "./host-obstacles.ts";
import type { Reachability } from "./reachability.ts";
import { awaitedDisks } from "./waiting-changes.ts";

export function explainPolicy(context: ExplainContext): ExplainStep[] {
  const promise = context.known?.promise;
  const only = failedStep(context, "hypervisor", "witness") ?? failedStep(context, "promise", "unpromised");
  if (only !== undefined) return [only];
  if (promise === undefined)
    return [{ check: "promise", verdict: "unknown", text: describeObstacle("unpromised", context) }];
  const promised = `policy promises it "${promise.state}" ${promiseSource(promise, context.snapshot)}`;
  return [
    failedStep(context, "promise", "down") ?? { check: "promise", verdict: "yes", text: promised },
    ...[failedStep(context, "stop", "stopped") ?? []].flat(),
    failedStep(context, "class", "class") ?? classStep(promise, context),
    definitionStep(promise, context),
    failedStep(context, "hypervisor", "hypervisor") ?? hypervisorStep(context),
    ...readinessSteps(context),
    failedStep(context, "room", "draining", "cordoned", "memory") ?? capacityStep(context),
    ...startSteps(context),
  ];
}

function classStep({ hostClass }: EnvironmentPromise, { on }: ExplainContext): ExplainStep {
  const check = "class";
  if (on.self) return { check, verdict: "yes", text: `class ${hostClass} is defined on ${on.host}` };
  if (!on.isReachable || on.advert === undefined)
    return { check, verdict: "unknown", text: on.silence || noReportText(on) };
  const text = `${on.host} reports that class ${hostClass} is defined there and that it may run the guest`;
  return { check, verdict: "yes", text };
}

function noReportText({ host }: Reachability): string {
  return `${host} has not reported its status yet`;
}

function definitionStep(promise: EnvironmentPromise, { on, known, snapshot }: ExplainContext): ExplainStep {
  const check = "definition";
  const disk = awaitedDisks(snapshot).find(({ name, host }) => name === promise.name && host === on.host);
  if (disk !== undefined)
    return { check, verdict: "yes", text: `defined on ${on.host}; it waits to ${disk.what}: ${disk.why}` };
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

function hypervisorStep({ on }: ExplainContext): ExplainStep {
  const check = "hypervisor";
  if (on.self) return { check, verdict: "yes", text: "the hypervisor is responding" };
  if (!on.isReachable || on.advert === undefined)
    return { check, verdict: "unknown", text: on.silence || noReportText(on) };
  return { check, verdict: "yes", text: `the hypervisor of ${on.host} is responding` };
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

function capacityStep({ on }: ExplainContext): ExplainStep {
  const free = freeMemory(on);
  if (free.kind === "unknown")
    return { check: "room", verdict: "unknown", text: `the free memory of ${on.host} is unknown` };
  const memory = free.kind === "known" ? `${mebibytes(free.kib)} free` : "no memory limit";
  return { check: "room", verdict: "yes", text: `${on.host} has ${memory} and is not being drained` };
}

function startSteps({ guest, on, snapshot, known, reachability }: ExplainContext): ExplainStep[] {
  const fault = snapshot.troubles?.get(on.host)?.guests.find((each) => each.guest === guest);
  const copies = known === undefined ? [] : itemsOf(known, snapshot, reachability);
  if (fault === undefined || copies.some(({ host, state }) => host === on.host && state === "running")) return [];
  return [{ check: "start", verdict: "no", text: `its last start on ${on.host} failed: ${fault.why}` }];
}
