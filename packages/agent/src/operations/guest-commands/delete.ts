import { guestWord } from "@berth/model";
import type { CommandOf, PlanContext, PlannedCommand } from "./guest-command.ts";
import { asRefusal, definingHosts, RemoteGuest } from "./remote-guest.ts";

export async function planDelete(
  { guest: name, disks = false }: CommandOf<"delete">,
  { fleet }: PlanContext,
): Promise<PlannedCommand> {
  // Nothing may be shut down unless every reachable host can say when its definition is gone.
  await definingHosts(name, fleet).catch(asRefusal);
  const guest = disks ? await RemoteGuest.find(name, fleet) : undefined;
  const plan = await guest?.plan({ kind: "delete-disks" });
  const task = plan && ({ kind: "delete-disks", paths: plan.paths ?? [], epoch: plan.epoch } as const);
  return {
    host: guest?.host,
    sentences: [
      `${name} is shut down now, and every host removes its definition.`,
      ...(plan?.sentences ?? [
        `Its disks are kept. \`berth delete ${guestWord(name)} --disks\` can still delete them later.`,
      ]),
    ],
    steps: [
      { kind: "retire", edit: { kind: "retire", mayBeUnpromised: disks } },
      { kind: "undefine" },
      ...(task ? [{ kind: task.kind, task, paths: task.paths }] : []),
      { kind: "forget", edit: { kind: "forget", mayBeUnpromised: true } },
    ],
  };
}
