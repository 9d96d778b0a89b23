import type { Diagnostic, EnvironmentPromise, GuestType, Outcome, SourcePosition } from "@berth/model";
import type { FailedPromise } from "@berth/p2p/agent-notice";
import type { PendingChange, PolicyDrift, Step } from "@berth/planner";

/** Sent as JSON, so the field names are fixed. Times are RFC 3339 in UTC. */
export interface PassReport {
  readonly startedAt: string;
  readonly durationSeconds: number;
  readonly dryRun: boolean;
  /** True if a signal ended the run early. Steps that had not begun have the result `not-run`. */
  readonly interrupted: boolean;
  /** Diagnostics for the policy. If any is an error, nothing was evaluated, planned or executed. */
  readonly diagnostics: readonly Diagnostic[];
  readonly reports: readonly string[];
  readonly promises: readonly PromiseReport[];
  readonly hypervisors: readonly HypervisorReport[];
  readonly counts: Readonly<Record<Outcome, number>>;
}

export interface PromiseReport {
  readonly name: string;
  readonly kind: EnvironmentPromise["kind"];
  readonly type: EnvironmentPromise["type"];
  readonly promised: EnvironmentPromise["state"];
  /** A clause that describes the target state on this host, such as "running". */
  readonly here: string;
  readonly outcome: Outcome;
  /** The reason for the outcome; for a failure, the hypervisor's own message. Empty for an ordinary `kept`. */
  readonly reason: string;
  readonly steps: readonly StepReport[];
  readonly failure?: FailureReport;
  /** Differences that wait for the guest's next start, or that Berth does not apply automatically. */
  readonly pending: readonly PendingChange[];
  /** Disks that policy no longer describes. Absent if there are none. */
  readonly drift?: readonly PolicyDrift[];
  readonly warnings: readonly string[];
  /** How the state is reached, line by line. Present only on request (`-v`). */
  readonly explanation?: readonly string[];
  readonly position: SourcePosition;
  readonly bundle: string;
  readonly handle?: string;
  readonly comment?: string;
}

export interface StepReport {
  readonly step: Step;
  /** `planned` in a dry run; `not-run` after a failed step of the same promise, or after a signal. */
  readonly result: "done" | "failed" | "planned" | "not-run";
  readonly durationSeconds?: number;
  readonly error?: FailureReport;
}

export interface FailureReport {
  /** An `AgentError` code or a code of the plan checker. */
  readonly code: string;
  readonly message: string;
  readonly remedy?: string;
}

export interface HypervisorReport {
  readonly type: GuestType;
  /** Absent if the configuration names no host for the type. */
  readonly uri?: string;
  readonly reachable: boolean;
  readonly error?: FailureReport;
}

export function failedPromises(report: PassReport | undefined): FailedPromise[] {
  return (report?.promises ?? []).flatMap(({ name, kind, outcome, reason, failure }) =>
    outcome === "failed" || outcome === "denied"
      ? [{ name: `${kind}/${name}`, outcome, reason: failure?.message ?? reason }]
      : [],
  );
}

/** The tag of a pending disk that is hot-plugged once it is free. All other pending changes need a restart. */
export const awaitedDiskTag = "live";

export function countOutcomes(reports: readonly PromiseReport[]): Record<Outcome, number> {
  const counts = { kept: 0, repaired: 0, failed: 0, denied: 0, skipped: 0 };
  for (const { outcome } of reports) counts[outcome] += 1;
  return counts;
}
