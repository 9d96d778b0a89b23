import { guestWord } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import type { FleetAccess } from "../fleet-access.ts";
import type { CommandOf, PlanContext, PlannedCommand } from "./guest-command.ts";
import { knowsPools } from "./pools.ts";
import { asRefusal, definingHosts, guestHosts, RemoteGuest } from "./remote-guest.ts";

export async function planDelete(
  { guest: name, disks = false, foreign_volumes: foreign }: CommandOf<"delete">,
  { fleet }: PlanContext,
): Promise<PlannedCommand> {
  // Nothing may be shut down unless every reachable host can say when its definition is gone.
  const defining = await definingHosts(name, fleet).catch(asRefusal);
  const guest = disks ? await hostOfDisks(name, defining, fleet) : undefined;
  const plan = await guest?.plan({ kind: "delete-disks" });
  const task = plan && ({ kind: "delete-disks", paths: plan.paths ?? [], epoch: plan.epoch } as const);
  const removal = { kind: "delete-volumes", foreign } as const;
  const volumes = guest && (await knowsPools(guest.host, fleet)) ? await guest.plan(removal) : undefined;
  const { places = [], epoch } = volumes ?? {};
  const { away: without } = await guestHosts(fleet);
  return {
    host: guest?.host,
    sentences: [
      `${name} is shut down now, and every host removes its definition.`,
      ...(volumes?.sentences ?? []),
      ...(plan?.sentences ?? [
        `Its disks are kept. \`berth delete ${guestWord(name)} --disks\` can still delete them later.`,
      ]),
    ],
    steps: [
      { kind: "retire", edit: { kind: "retire", mayBeUnpromised: disks } },
      { kind: "undefine", without },
      ...(places.length > 0 ? [{ kind: removal.kind, task: { ...removal, places, epoch }, paths: places }] : []),
      ...(task ? [{ kind: task.kind, task, paths: task.paths }] : []),
      { kind: "forget", edit: { kind: "forget", mayBeUnpromised: true }, without },
    ],
  };
}

/** No host has a new guest that could never start, but its promise names its files. */
async function hostOfDisks(name: string, defining: readonly string[], fleet: FleetAccess): Promise<RemoteGuest> {
  try {
    return await RemoteGuest.find(name, fleet);
  } catch (error) {
    if (defining.length > 0 || !(error instanceof AgentError && error.code === "REFUSED")) throw error;
    return new RemoteGuest(name, (await fleet.snapshot()).self, fleet);
  }
}
