import type { PassEvent } from "@berth/agent/converge/pass-event";
import type { HypervisorReport, PassReport, PromiseReport } from "@berth/agent/converge/pass-report";
import { formatCount, formatPosition } from "@berth/model";
import { describeStep } from "@berth/planner";
import type { Session } from "../core/session.ts";

/** Verbosity of a convergence run: `inform` is cf-agent's -I, and `verbose` is its -v. */
export type Verbosity = "quiet" | "inform" | "verbose";

export function passListener(verbosity: Verbosity, session: Session): (event: PassEvent) => void {
  return (event) => {
    switch (event.kind) {
      case "hypervisor":
        if (verbosity === "verbose") session.note(`verbose: ${hypervisorText(event.report)}`);
        return;
      case "step":
        if (event.report?.result === "done" && verbosity !== "quiet") {
          session.note(`info: ${describeStep(event.step)}: ${event.step.reason}`);
        }
        return;
      case "promise-ended":
        if (verbosity === "verbose") for (const line of promiseLines(event.report)) session.note(`verbose: ${line}`);
        return;
    }
  };
}

function hypervisorText({ type, uri, reachable, error }: HypervisorReport): string {
  const connection = uri === undefined ? type : `${type} is served by ${uri}`;
  return reachable ? connection : `${connection}, which cannot be reached: ${error?.message ?? "no reason given"}`;
}

function promiseLines(report: PromiseReport): string[] {
  const title = `${report.kind} ${report.name} promises ${report.promised} (${formatPosition(report.position)}): ${report.outcome}`;
  return [title, ...(report.explanation ?? []).map((line) => `  ${line}`)];
}

export function printProblems(report: PassReport, session: Session): void {
  for (const promise of report.promises) {
    for (const warning of promise.warnings) session.note(`${locationOf(promise)}: warning: ${warning}`);
  }
  const skipped = report.promises.filter((promise) => promise.outcome === "skipped" && promise.steps.length === 0);
  if (skipped.length > 0 && !report.dryRun) printSkipped(skipped, session);
  const unreachable = report.hypervisors.filter(({ reachable }) => !reachable);
  for (const hypervisor of unreachable) printUnreachable(hypervisor, report, session);
  for (const promise of report.promises) {
    if (promise.outcome !== "failed" && promise.outcome !== "denied") continue;
    if (unreachable.some(({ error }) => isSameFailure(error, promise.failure))) continue;
    session.note(`${locationOf(promise)}: ${promise.outcome}: ${promise.reason}${codeOf(promise.failure)}`);
    printRemedy(promise.failure?.remedy, session);
  }
  if (report.interrupted) session.note("interrupted: steps that had not started were skipped; run the command again");
}

function printSkipped(promises: readonly PromiseReport[], session: Session): void {
  const reasons = [...new Set(promises.map(({ reason }) => reason))];
  session.note(`${formatCount(promises.length, "promise")} skipped: ${reasons.slice(0, 3).join("; ")}`);
}

function printUnreachable({ type, uri, error }: HypervisorReport, report: PassReport, session: Session): void {
  const affected = report.promises.filter((promise) => isSameFailure(error, promise.failure));
  const names = affected.slice(0, 3).map(({ name }) => name);
  const rest = affected.length > names.length ? ` and ${affected.length - names.length} more` : "";
  session.note(`${unreachableText(type, uri, error?.message ?? "cannot be reached")}${codeOf(error)}`);
  if (affected.length > 0)
    session.note(`  ${formatCount(affected.length, "promise")} not tried: ${names.join(", ")}${rest}`);
  printRemedy(error?.remedy, session);
}

export function unreachableText(type: string, uri: string | undefined, reason: string): string {
  return uri === undefined || reason.includes(uri) ? `${type}: ${reason}` : `${type}: ${uri}: ${reason}`;
}

type Failure = PromiseReport["failure"];

function isSameFailure(error: Failure, failure: Failure): boolean {
  return (
    error !== undefined && failure !== undefined && error.code === failure.code && error.message === failure.message
  );
}

function locationOf(promise: PromiseReport): string {
  return `${formatPosition(promise.position)}: ${promise.kind} ${promise.name}`;
}

function codeOf(failure: Failure): string {
  return failure === undefined ? "" : ` (${failure.code})`;
}

function printRemedy(remedy: string | undefined, session: Session): void {
  if (remedy !== undefined) session.note(`  What to do: ${remedy}`);
}
