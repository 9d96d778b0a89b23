/** Runs a task on a host of release 0.3.0. That host recovers nothing, so an interrupted task is left to the operator. */
import { setTimeout as delay } from "node:timers/promises";
import type { HostId } from "@berth/claims";
import { guestWord } from "@berth/model";
import type { Recovery } from "@berth/records/jobs/job-run";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import * as z from "zod";
import type { GuestTask } from "../../guests/guest-calls.ts";
import type { FleetAccess } from "../../operations/fleet-access.ts";
import { refusal } from "../../operations/host-checks.ts";
import { asRefusal } from "../commands/remote-guest.ts";
import type { JobTurn, StepHandler } from "./job-turn.ts";

const pollMs = 250;
const intentSchema = z.object({ id: z.string() });

export function olderTaskStep(fleet: FleetAccess, host: HostId, task: GuestTask): StepHandler {
  /** Returns the task's failure. */
  const follow = async (turn: JobTurn, id: string) => {
    for (; ; await delay(pollMs)) {
      const cancel = turn.signal.aborted && task.kind === "clone";
      const { done, fraction, failure } = await fleet.guestCall(host, "followTask", { guest: turn.guest, id, cancel });
      if (done) return failure;
      turn.progress = { fraction };
    }
  };
  const kept = ({ job, guest }: JobTurn, why: string): Recovery => {
    const start = job.steps[0]?.kind === "stop" ? `, and then run \`berth start ${guestWord(guest)}\`` : "";
    return { kept: `${why}. The work on ${host} may be incomplete; repeat \`berth ${job.command}\`${start}` };
  };
  return {
    async perform(turn) {
      const { guest, job, step } = turn;
      await turn.begin();
      const { id, paths = [] } = await fleet
        .guestCall(host, "startTask", { guest, task, operator: job.operator })
        .catch(asRefusal);
      if (paths.some((path) => !step.paths?.includes(path)))
        throw refusal(
          `${step.paths?.join(", ")} appeared meanwhile, so the policy was not changed`,
          `Remove ${paths.join(" ")} on ${host}, and repeat the command.`,
        );
      await turn.save({ id });
      const failure = await follow(turn, id);
      if (failure !== undefined) throw new AgentError("OPERATION_FAILED", `on ${host}: ${failure}`);
      if (task.kind === "clone") turn.log(`Copying on ${host}: 100%`);
    },
    async recover(turn) {
      const { failure: known } = turn.job;
      const { data } = intentSchema.safeParse(turn.step.intent);
      if (data === undefined)
        return known?.isFinal ? "undone" : kept(turn, known?.message ?? "the job was interrupted");
      try {
        const failure = await follow(turn, data.id);
        if (failure === undefined) return "done";
        return task.kind === "clone" ? "undone" : kept(turn, `on ${host}: ${failure}`);
      } catch (error) {
        return kept(turn, reasonOf(error));
      }
    },
    async undo(turn) {
      if (task.kind !== "use-disk") turn.log(`The new files stay on ${host}: ${turn.step.paths?.join(" ")}`);
    },
  };
}
