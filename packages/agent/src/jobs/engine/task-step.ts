/** Runs the steps that change images, on the host that has the guest. */

import { guestOf } from "@berth/records/jobs/job";
import { StepDelayed } from "@berth/records/jobs/job-turn";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type {
  InterruptedTask,
  PlannedTask,
  TaskDependencies,
  TaskRecovery,
} from "../../commands/shared/task-context.ts";
import { taskRowOf } from "../../commands/task-table.ts";
import { hasVolumes } from "../../commands/volumes/volume-guest.ts";
import { encodeWarning } from "../../core/job-warnings.ts";
import type { GuestTask } from "../../guests/guest-calls.ts";
import { refusal } from "../../operations/host-checks.ts";
import type { JobTurn, StepHandler } from "./job-turn.ts";
import { progressEstimator } from "./progress-estimate.ts";

export function taskStep(deps: TaskDependencies, task: GuestTask): StepHandler {
  const row = taskRowOf(task);
  const recoveryOf = ({ step }: JobTurn) =>
    (hasVolumes(step.intent) ? row.volumeRecovery : row.recovery) as TaskRecovery<GuestTask>;
  const estimate = progressEstimator();
  const subjectOf = (turn: JobTurn): InterruptedTask => ({
    deps,
    guest: turn.guest,
    jobId: turn.job.id,
    intent: turn.step.intent,
    signal: turn.signal,
    onProgress: (fraction, activity) => {
      turn.progress = estimate(fraction, activity);
    },
    warn: (text) => turn.log(encodeWarning(text)),
    save: (intent) => turn.save(intent),
    check: () => turn.check(),
  });
  const run = async (turn: JobTurn, planned: PlannedTask) => {
    const { guest, step, job } = turn;
    if (planned.needsStop) throw refusal(`${guest} is running; stop it first`);
    if ([...(planned.paths ?? []), ...(planned.places ?? [])].some((path) => !step.paths?.includes(path)))
      throw refusal(`the files of ${guest} have changed meanwhile, so nothing was done`, "Repeat the command.");
    if (planned.delay !== undefined) throw new StepDelayed(planned.delay);
    await (planned.isHarmless ? turn.endWait() : turn.begin(planned.intent, planned.isLocal));
    await planned.run(subjectOf(turn)).catch((error: unknown) => {
      if (planned.isHarmless && (error instanceof StepDelayed || turn.signal.aborted))
        throw turn.signal.reason ?? error;
      throw new AgentError("OPERATION_FAILED", `on ${deps.home.self}: ${reasonOf(error)}`);
    });
    deps.eventLog.write({
      level: "info",
      code: "OPERATOR",
      guest: guestOf(job),
      text: `${job.operator}: ${row.text(guest, task)}`,
    });
    if (hasVolumes(planned.intent)) deps.spaceMonitor.refresh();
    for (const sentence of planned.results?.() ?? []) turn.log(sentence);
    if (task.kind === "clone") turn.log(`Copying on ${deps.home.self}: 100%`);
  };
  return {
    async perform(turn) {
      await deps.exports.interrupt(turn.guest, `\`berth ${turn.job.command}\` comes first`);
      await row.plan({ deps, guest: turn.guest, jobId: turn.job.id }, task, (planned) => run(turn, planned));
    },
    recover: (turn) => recoveryOf(turn).recover(subjectOf(turn), task),
    undo: async (turn) => recoveryOf(turn).undo?.(subjectOf(turn), task),
  };
}
