import { versionHost } from "@berth/claims";
import { guestWord } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import * as z from "zod";
import type { JobStep } from "../../jobs/engine/job-schema.ts";
import { refusal } from "../../operations/host-checks.ts";
import { requireLevel, writesIds } from "../../operations/member-checks.ts";
import type { FleetAccess } from "../fleet-access.ts";
import { commandRow, idField, onGuest, type PlanContext, type PlannedCommand, planTask } from "../guest-command.ts";
import { asRefusal, definingHosts, findKeptDisks, guestHosts, RemoteGuest } from "../shared/remote-guest.ts";

const command = onGuest("delete", {
  disks: z.boolean().optional(),
  foreign_volumes: z.boolean().optional(),
  id: idField,
});

export const deleteGuest = commandRow({
  ...command,
  summary: "Shuts a guest down and removes its promise. Its disks are kept unless `disks` is set.",
  right: "policy",
  text: ({ guest, id }) => `delete ${guest}${id === undefined ? "" : ` --id ${id}`}`,
  // No promise can have a name with a slash, so the job leaves the present guest of that name alone.
  guests: ({ guest, id }) => [id === undefined ? guest : `${guest}/${id}`],
  discardsState: () => true,
  steps: ({ disks }) => [
    ...(disks ? [] : (["identify"] as const)),
    "retire",
    "undefine",
    ...(disks ? (["delete-volumes", "delete-disks"] as const) : []),
    "forget",
  ],
  plan: (request, context) => (request.id === undefined ? planDelete : planFormer)(request, context),
});

async function planFormer(
  { guest, id, disks, foreign_volumes: foreign }: z.infer<typeof command.request>,
  { fleet }: PlanContext,
): Promise<PlannedCommand> {
  requireLevel(6, "--id", await fleet.rollout());
  const name = `${guest}/${id}`;
  const former = fleet.backups?.formerGuest(name);
  if (former === undefined || former.state === "deleted")
    throw refusal(`no former guest named ${guest} has the id ${id} and kept disks`, "See `berth get former-guests`.");
  if (former.state === "present") throw refusal(`${guest} with that id has not been deleted, and may still run`);
  if (!disks) throw refusal(`${guest} with that id is already deleted`, "Add --disks to delete its kept disks.");
  const [{ self }, { up }] = [await fleet.snapshot(), await guestHosts(fleet)];
  const remote = new RemoteGuest(name, up.find((host) => versionHost(host) === former.host) ?? self, fleet);
  const { sentences, steps } = await planRemoval(remote, foreign);
  return { host: remote.host, sentences, steps };
}

async function planRemoval(guest: RemoteGuest, foreign: boolean | undefined) {
  const plan = await guest.plan({ kind: "delete-disks" });
  const task = { kind: "delete-disks", paths: plan.paths ?? [], epoch: plan.epoch } as const;
  const removal = { kind: "delete-volumes", foreign } as const;
  const { places = [], epoch, sentences } = await guest.plan(removal);
  const steps: JobStep[] = [
    ...(places.length > 0 ? [{ kind: removal.kind, task: { ...removal, places, epoch }, paths: places }] : []),
    { kind: task.kind, task, paths: task.paths },
  ];
  return { sentences: [...sentences, ...plan.sentences], steps };
}

async function planDelete(
  { guest: name, disks = false, foreign_volumes: foreign }: z.infer<typeof command.request>,
  { fleet, id }: PlanContext,
): Promise<PlannedCommand> {
  // Nothing may be shut down unless every reachable host can say when its definition is gone.
  const defining = await definingHosts(name, fleet).catch(asRefusal);
  const { backups } = fleet;
  const unpromised = (await fleet.guests()).find(
    (each) => each.name === name && each.promised === null && each.state === "running",
  );
  if (disks && unpromised !== undefined)
    throw refusal(
      `the policy does not promise ${name}, which still runs on ${unpromised.host}`,
      "If it has another name there, shut it down and delete it by that name. Otherwise import it first.",
    );
  const guest = disks ? await hostOfDisks(name, defining, fleet) : undefined;
  const removal = guest && (await planRemoval(guest, foreign));
  const { away: without } = await guestHosts(fleet);
  const followsAnother = backups?.guest(name) && backups.idOf(name) === undefined && backups.hasEarlierGuest(name);
  const first = followsAnother && !disks ? await planFirstRecord(name, id, fleet) : undefined;
  const later = `\`berth delete ${guestWord(name)} --disks\``;
  return {
    host: (guest ?? first)?.host,
    sentences: [
      `${name} is shut down now, and every host removes its definition.`,
      ...(removal?.steps.every(({ paths = [] }) => paths.length === 0) && backups?.hasEarlierGuest(name)
        ? [
            `warning: No disk is deleted. \`berth get former-guests\` lists earlier guests, and a renamed one has its new name.`,
          ]
        : []),
      ...(removal?.sentences ?? [
        followsAnother && first === undefined
          ? `Its disks are kept. It has never run, so ${later} will then mean an earlier guest of that name.`
          : `Its disks are kept. ${later} can still delete them later.`,
      ]),
    ],
    steps: [
      ...(first ? [first.step] : []),
      { kind: "retire", edit: { kind: "retire", mayBeUnpromised: disks } },
      { kind: "undefine", without },
      ...(removal?.steps ?? []),
      { kind: "forget", edit: { kind: "forget", mayBeUnpromised: true }, without },
    ],
  };
}

/** A guest that has never run has no record, so its name would stand for an earlier guest once its promise is gone. */
async function planFirstRecord(name: string, id: string, fleet: FleetAccess) {
  // @until 0.7.0: release 0.5.0 does not know the task.
  if (!writesIds(await fleet.rollout())) return undefined;
  try {
    const remote = await RemoteGuest.find(name, fleet);
    return { host: remote.host, step: (await planTask(remote, { kind: "identify", id })).step };
  } catch (error) {
    if (error instanceof AgentError) return undefined;
    throw error;
  }
}

async function hostOfDisks(name: string, defining: readonly string[], fleet: FleetAccess): Promise<RemoteGuest> {
  const { answers } = await findKeptDisks(name, fleet);
  const { up, away } = await guestHosts(fleet);
  const keeper = answers.find(({ recorded }) => recorded.length > 0)?.host;
  const isRemoved = (host: string) => ![...up, ...away].includes(host);
  // A reinstalled host gets no record of a guest that is no longer promised.
  const isLost = (host: string) =>
    isRemoved(host) || answers.some((each) => each.host === host && each.hasRecord === false);
  try {
    const last = await RemoteGuest.find(name, fleet);
    if (keeper !== undefined && isLost(last.host)) return new RemoteGuest(name, keeper, fleet);
    return isRemoved(last.host) ? new RemoteGuest(name, (await fleet.snapshot()).self, fleet) : last;
  } catch (error) {
    if (defining.length > 0 || !(error instanceof AgentError)) throw error;
    if (keeper !== undefined) return new RemoteGuest(name, keeper, fleet);
    if (error.code !== "REFUSED") throw error;
    // No host has a new guest that could never start, but its promise names its files.
    return new RemoteGuest(name, (await fleet.snapshot()).self, fleet);
  }
}
