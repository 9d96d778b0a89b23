import type { EnvironmentPromise, Outcome } from "@berth/model";
import { redact } from "@berth/model";
import { describeStep, explainPlan, type PlanViolation, type PolicyDrift, type PromisePlan } from "@berth/planner";
import type { FailureReport, PromiseReport, StepReport } from "./pass-report.ts";
import type { ItemResult } from "./plan-execution.ts";

/** The outcome is decided only here, so the table, the JSON, the exit code and the outcome classes always agree. */
export interface OutcomeInput {
  readonly item: PromisePlan;
  /** Absent in a dry run, or if there was nothing to do. */
  readonly result?: ItemResult;
  readonly violation?: PlanViolation;
  readonly explain: boolean;
}

export function reportItem({ item, result, violation, explain }: OutcomeInput): PromiseReport {
  const { outcome, reason, failure } = classify(item, result, violation);
  return {
    ...baseReport(item.promise, outcome, reason, failure),
    here: item.here,
    steps: (result?.steps ?? item.steps.map((step): StepReport => ({ step, result: "planned" }))).map(withoutPasswords),
    pending: [...item.pending, ...(result?.waiting ?? [])].map(({ what, why, tag }) => ({ what, why, tag })),
    ...(item.drift !== undefined && { drift: item.drift }),
    warnings: [...item.warnings, ...(item.drift ?? []).map(driftWarning)],
    ...(explain && { explanation: explainPlan(item) }),
  };
}

function driftWarning({ what, remedy }: PolicyDrift): string {
  return `policy has drifted: ${what}. The guest keeps what it has; ${remedy}`;
}

/** Reports are printed, logged and sent, so they must not contain what libvirt shows only to root. */
function withoutPasswords(report: StepReport): StepReport {
  const { step } = report;
  if (step.kind === "define-domain" && step.otherwise !== undefined) {
    const { otherwise: _, ...shown } = step;
    return withoutPasswords({ ...report, step: shown });
  }
  if (!("xml" in step)) return report;
  const xml = redact(step.xml);
  return xml === step.xml ? report : { ...report, step: { ...step, xml } };
}

export function reportUnplanned(
  promise: EnvironmentPromise,
  outcome: Extract<Outcome, "failed" | "skipped" | "kept">,
  reason: string,
  failure?: FailureReport,
  here = "",
): PromiseReport {
  return { ...baseReport(promise, outcome, reason, failure), here, steps: [], pending: [], warnings: [] };
}

interface Classification {
  readonly outcome: Outcome;
  readonly reason: string;
  readonly failure?: FailureReport;
}

function classify(
  item: PromisePlan,
  result: ItemResult | undefined,
  violation: PlanViolation | undefined,
): Classification {
  if (violation !== undefined) {
    const isOwn = violation.name === item.promise.name;
    const message = isOwn
      ? violation.message
      : `not performed, since the plan is refused for ${violation.name}: ${violation.message}`;
    return { outcome: "denied", reason: message, failure: { code: violation.code, message } };
  }
  if (item.failure !== undefined) return { outcome: "failed", reason: item.failure.message, failure: item.failure };
  const { unmet } = item;
  if (unmet !== undefined && result?.failure === undefined)
    return { outcome: "failed", reason: unmet.message, failure: unmet };
  if (item.steps.length === 0) return { outcome: item.outcomeWithoutSteps, reason: "" };
  if (item.withheld !== undefined) {
    return {
      outcome: "skipped",
      reason: `action_policy is ${item.withheld}; would ${item.steps.map(describeStep).join(", ")}`,
    };
  }
  if (result === undefined) return { outcome: "skipped", reason: "dry run" };
  if (result.failure !== undefined) {
    return { outcome: "failed", reason: result.failure.message, failure: result.failure };
  }
  // Every step was a live change that was refused. The changes remain pending, and nothing was modified.
  if (result.steps.length === 0 && result.waiting.length > 0) return { outcome: item.outcomeWithoutSteps, reason: "" };
  if (result.interrupted) return { outcome: "skipped", reason: "interrupted before all steps were done" };
  return { outcome: "repaired", reason: [...new Set(item.steps.map(({ reason }) => reason))].join("; ") };
}

function baseReport(promise: EnvironmentPromise, outcome: Outcome, reason: string, failure?: FailureReport) {
  return {
    name: promise.name,
    kind: promise.kind,
    type: promise.type,
    promised: promise.state,
    outcome,
    reason,
    ...(failure !== undefined && { failure }),
    position: promise.position,
    bundle: promise.bundle,
    ...(promise.handle !== undefined && { handle: promise.handle }),
    ...(promise.comment !== undefined && { comment: promise.comment }),
  };
}

const classKeys: Readonly<Record<Outcome, readonly string[]>> = {
  kept: ["promise_kept"],
  repaired: ["promise_repaired"],
  failed: ["repair_failed"],
  denied: ["repair_denied"],
  skipped: [],
};

export function outcomeClasses(promise: EnvironmentPromise, outcome: Outcome): readonly string[] {
  return classKeys[outcome].flatMap((key) => promise.classes[key] ?? []);
}
