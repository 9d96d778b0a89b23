/** Plans the two commands that add a guest. Its disks exist before policy promises it. */

import type { FleetAccess } from "../../operations/fleet-access.ts";
import { refusal } from "../../operations/host-checks.ts";
import { type CommandOf, type PlanContext, type PlannedCommand, planTask } from "./guest-command.ts";
import { poolHost } from "./pools.ts";
import { guestHosts, keptRecordWarnings, RemoteGuest, refuseKeptDisks } from "./remote-guest.ts";

export async function planNew(
  { definition: guest }: CommandOf<"new">,
  { fleet, id }: PlanContext,
): Promise<PlannedCommand> {
  const warnings = await refuseKeptDisks(guest, fleet);
  const { self, jobs } = await fleet.snapshot();
  // Otherwise the first start creates the disk, as it also does in a local `volume_dir`.
  const canCreate = jobs !== undefined && (await guestHosts(fleet)).up.includes(self);
  const task = { kind: "new-disk", bytes: guest.diskMib * 1024 ** 2, image: guest.image } as const;
  if (guest.pool !== undefined) {
    const host = await poolHost(guest.pool, fleet);
    const { plan, step } = await planTask(new RemoteGuest(guest.name, host, fleet), { ...task, pool: guest.pool, id });
    if (plan.needsUefi && !guest.uefi) throw refusal(`${guest.image} boots only with UEFI`, "Add --uefi.");
    const edit = { kind: "new", guest: { ...guest, devices: [plan.xml ?? "", ...(guest.devices ?? [])] } } as const;
    return { host, sentences: plan.sentences, steps: [step, { kind: "policy", edit }] };
  }
  const disk = canCreate ? await planTask(new RemoteGuest(guest.name, self, fleet), task) : undefined;
  return {
    host: self,
    sentences: warnings,
    steps: [...(disk?.plan.paths?.length ? [disk.step] : []), { kind: "policy", edit: { kind: "new", guest } }],
  };
}

export async function planClone(command: CommandOf<"clone">, { fleet, id }: PlanContext): Promise<PlannedCommand> {
  const { name, down: isDown = false, host_class: hostClass, pool } = command;
  const guest = await RemoteGuest.find(command.guest, fleet);
  await refuseExisting(name, fleet);
  if (pool !== undefined) await poolHost(pool, fleet, guest.host);
  const { plan, step } = await planTask(guest, { kind: "clone", name, uuid: id, pool });
  return {
    host: guest.host,
    sentences: [
      ...(await keptRecordWarnings(name, fleet)),
      ...plan.sentences,
      isDown ? `${name} stays off until its environment_state is "create".` : `${name} starts once it is copied.`,
    ],
    steps: [step, { kind: "policy", edit: { kind: "clone", name, xml: plan.xml ?? "", isDown, hostClass } }],
  };
}

export async function refuseExisting(name: string, fleet: FleetAccess): Promise<void> {
  if ((await fleet.guests()).some((each) => each.name === name))
    throw refusal(`the fleet already has a guest named ${name}`, "Choose another name.");
}
