import { productionRules, type Rules } from "@berth/claims/testing";
import { type Mutant, scenarioMutant } from "./mutant.ts";

const weakened = (rules: Partial<Rules["jobs"]>) => ({ jobs: { ...productionRules.jobs, ...rules } });

/** Mutants that weaken protocol step 25. */
export const jobMutants: readonly Mutant[] = [
  scenarioMutant(
    "job-ignores-lease",
    "the job engine continues a step after its host has lost the lease",
    weakened({ continuesTurn: () => true }),
    "job-dead-man-stopped",
  ),
  scenarioMutant(
    "job-leaves-silent-host",
    "another host takes a job over as soon as its host is silent",
    weakened({ takesOver: () => true }),
    "job-agent-stalls",
    "job-host-cut-off",
  ),
  scenarioMutant(
    "job-never-passes-on",
    "a job stays with a host whose agent or lease has ended",
    weakened({ takesOver: () => false }),
    "job-under-a-standby",
    "job-host-cut-off",
  ),
  scenarioMutant(
    "dead-man-spares-tools",
    "the tools of a stopped agent outlive its lease",
    weakened({ killsTools: () => false }),
    "job-agent-stopped",
    "job-tool-hangs-with-watchdog",
  ),
  scenarioMutant(
    "standby-ignores-tools",
    "a standby reports the end of its agent while a tool is still running",
    weakened({ reportsEnd: () => true }),
    "job-tool-hangs",
  ),
  scenarioMutant(
    "job-ignores-earlier-tools",
    "a restarted agent recovers a step whose tool is still running",
    weakened({ awaitsTools: () => false }),
    "job-tool-hangs",
  ),
  scenarioMutant(
    "job-ignores-block-job",
    "a job leaves a host on which its guest still executes",
    weakened({ awaitsGuestProcess: () => false }),
    "job-of-a-pinned-guest",
    "job-under-a-standby",
  ),
  scenarioMutant(
    "job-ends-elsewhere",
    "another host ends a job whose guest is still paused on the first",
    weakened({ endsStep: () => true }),
    "job-ends-at-its-guest",
  ),
  scenarioMutant(
    "agent-ends-job-pause",
    "a restarted agent resumes a guest that a job has paused",
    weakened({ keepsPause: () => false }),
    "job-pause-outlasts-the-agent",
  ),
  scenarioMutant(
    "job-voter-counts-at-once",
    "a voter counts although it lacks the latest version of a job",
    weakened({ countsVote: () => true }),
    "job-voter-forgets",
  ),
];
