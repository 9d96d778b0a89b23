/** Fails a stored job whose tasks ran on a host of release 0.3.0. That host kept nothing from which to continue. */
import type { HostId } from "@berth/claims";
import { guestWord } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import type { JobTurn, StepHandler } from "./job-turn.ts";

export function abandonedStep(host: HostId): StepHandler {
  const why = ({ job, guest }: JobTurn) => {
    const start = job.steps[0]?.kind === "stop" ? `, and then run \`berth start ${guestWord(guest)}\`` : "";
    return `the job began while ${host} ran release 0.3.0, and its work there may be incomplete; repeat \`berth ${job.command}\`${start}`;
  };
  return {
    perform: (turn) => Promise.reject(new AgentError("REFUSED", why(turn))),
    recover: async (turn) => ({ kept: why(turn) }),
    async undo(turn) {
      const { kind, paths = [] } = turn.step;
      if (kind !== "use-disk" && paths.length > 0) turn.log(`The new files stay on ${host}: ${paths.join(" ")}`);
    },
  };
}
