import type { PromisePlan } from "./plan-types.ts";
import type { Step } from "./step.ts";

export function explainPlan(item: PromisePlan): readonly string[] {
  const { promise } = item;
  const kind = promise.kind === "guest" ? "guest" : "network";
  const lines = [`${kind} ${promise.name}: ${promise.state} promised; here ${item.here}; now ${item.from}`];
  if (item.failure !== undefined) return [...lines, `  failed: ${item.failure.message}`];
  if (item.unmet !== undefined) lines.push(`  failed: ${item.unmet.message}`);
  if (item.steps.length === 0) lines.push("  nothing to do");
  for (const step of item.steps) lines.push(`  ${describeStep(step)}: ${step.reason} [${step.tag}]`);
  if (item.steps.length > 0) lines.push(`  then ${endState(item)}`);
  if (item.withheld !== undefined) lines.push(`  not performed: action_policy is ${item.withheld}`);
  for (const change of item.pending) lines.push(`  pending: ${change.what}; ${change.why} [${change.tag}]`);
  for (const warning of item.warnings) lines.push(`  warning: ${warning}`);
  return lines;
}

function endState(item: PromisePlan): string {
  switch (item.goal) {
    case "running":
    case "active":
    case "inactive":
    case "down":
      return item.goal;
    case "suspended":
      return item.steps.some((step) => step.kind === "destroy-domain") && !startsIn(item) ? "down" : "suspended";
    case "deleted":
      return "absent";
    case "unchanged":
      return item.from;
  }
}

function startsIn(item: PromisePlan): boolean {
  return item.steps.some((step) => step.kind === "start-domain");
}

/** Describes a step briefly and without its reason, such as `start web1 paused`. */
export function describeStep(step: Step): string {
  switch (step.kind) {
    case "define-domain":
      return `define ${step.domain}`;
    case "start-domain":
      return `start ${step.domain}${step.paused ? " paused" : ""}${step.discardSave ? " without its saved memory" : ""}`;
    case "resume-domain":
      return `resume ${step.domain}`;
    case "wake-domain":
      return `wake ${step.domain}`;
    case "suspend-domain":
      return `suspend ${step.domain}`;
    case "shutdown-domain":
      return `shut down ${step.domain}, destroy it after ${step.timeoutMs / 1000} s${step.awaitsWrites ? " unless it still writes" : ""}`;
    case "destroy-domain":
      return `destroy ${step.domain}`;
    case "undefine-domain":
      return `undefine ${step.domain}`;
    case "remove-managed-save":
      return `drop the saved memory of ${step.domain}`;
    case "set-vcpus":
      return `set ${step.domain} to ${step.count} CPUs${scopeOf(step)}`;
    case "set-memory":
      return `set ${step.domain} to ${step.kib} KiB of memory${scopeOf(step)}`;
    case "change-device":
      return `${step.how} a device of ${step.domain} now`;
    case "set-metadata":
      return `set the ${step.what === "element" ? "metadata" : step.what} of ${step.domain} now`;
    case "set-iothreads":
      return `change the I/O threads of ${step.domain} now`;
    case "pin-thread":
      return `pin a thread of ${step.domain} to ${step.processors === undefined ? "all CPUs" : `CPUs ${step.processors}`} now`;
    case "limit-disk":
      return `limit disk ${step.disk} of ${step.domain} now`;
    case "limit-guest":
      return `limit what ${step.domain} uses of the host's ${step.of === "cpu" ? "CPUs" : "memory"} now`;
    case "set-domain-autostart":
      return `turn autostart of ${step.domain} ${step.autostart ? "on" : "off"}`;
    case "create-volume":
      return `create disk ${step.path}${step.backing === undefined ? "" : ` on ${step.backing.path}`}`;
    case "grow-volume":
      return `grow disk ${step.path} to ${step.capacityBytes / 1024 ** 2} MiB`;
    case "define-network":
      return `define network ${step.network}`;
    case "start-network":
      return `start network ${step.network}`;
    case "stop-network":
      return `stop network ${step.network}`;
    case "update-network":
      return `${step.how} ${step.section} of network ${step.network} now`;
    case "undefine-network":
      return `undefine network ${step.network}`;
    case "set-network-autostart":
      return `turn autostart of network ${step.network} ${step.autostart ? "on" : "off"}`;
  }
}

function scopeOf(step: { readonly live: boolean; readonly config: boolean }): string {
  if (step.live && step.config) return " now and in its definition";
  return step.live ? " now" : " in its definition";
}
