import { isManagedType } from "@berth/model";
import { driftTag } from "@berth/p2p/agent-notice";
import { failedPromises, type PassReport } from "../../converge/pass-report.ts";

type PassSummary = ReturnType<typeof summarize>;

const summaries = new WeakMap<PassReport["promises"], PassSummary>();

/** Cached per report, because status notices are built every second. */
export function summaryOf(report: PassReport | undefined): PassSummary {
  if (report === undefined) return summarize(undefined);
  const summary = summaries.get(report.promises) ?? summarize(report);
  summaries.set(report.promises, summary);
  return summary;
}

function summarize(report: PassReport | undefined) {
  const promises = report?.promises ?? [];
  const guests = promises.filter(({ kind }) => kind === "guest");
  const drifted = guests.flatMap(({ name, drift = [] }) =>
    drift.map(({ what, remedy }) => ({ name, what, why: remedy, tag: driftTag })),
  );
  return {
    failed: failedPromises(report),
    pending: [...drifted, ...guests.flatMap(({ name, pending }) => pending.map((change) => ({ name, ...change })))],
    unknownManaged: promises.flatMap(({ name, type, failure }) =>
      failure?.code === "STATE_UNKNOWN" && isManagedType(type) ? [{ guest: name, why: failure.message }] : [],
    ),
  };
}
