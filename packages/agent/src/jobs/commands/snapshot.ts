import { type CommandOf, type PlanContext, type PlannedCommand, planTask } from "./guest-command.ts";
import { RemoteGuest } from "./remote-guest.ts";

export async function planSnapshot(
  { guest: name, ...task }: CommandOf<"create-snapshot" | "revert-snapshot" | "delete-snapshot">,
  { fleet }: PlanContext,
): Promise<PlannedCommand> {
  const guest = await RemoteGuest.find(name, fleet);
  const { plan, step } = await planTask(guest, task);
  return {
    host: guest.host,
    sentences: plan.sentences,
    steps: plan.needsStop ? [{ kind: "stop" }, step, { kind: "start" }] : [step],
  };
}
