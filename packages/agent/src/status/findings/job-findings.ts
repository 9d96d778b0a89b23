import { type JobItem, shortId } from "../items/job-items.ts";
import { atMost, type FindingInput, type FindingResult } from "./finding.ts";

export function waitingJobs({ status: { jobs = [] } }: FindingInput): FindingResult | undefined {
  return describe(
    // A backup waits whenever it yields. Its own finding says when that has lasted too long.
    jobs.filter(({ state, step }) => state === "waiting" && step !== "back-up"),
    "waits",
    "wait",
  );
}

export function failedJobs({ status: { jobs = [] } }: FindingInput): FindingResult | undefined {
  return describe(
    jobs.filter(({ state }) => state === "failed"),
    "is incomplete",
    "are incomplete",
  );
}

function describe(jobs: readonly JobItem[], one: string, several: string): FindingResult | undefined {
  const [first] = jobs;
  if (first === undefined) return undefined;
  return {
    headline: jobs.length === 1 ? `\`berth ${first.command}\` ${one}` : `${jobs.length} jobs ${several}`,
    lines: atMost(jobs.map((job) => `job ${shortId(job)}, ${job.command}: ${job.reason}`)),
    guests: jobs.map(({ guest }) => guest),
  };
}
