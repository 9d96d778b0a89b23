import * as z from "zod";
import { newGuestFields } from "../../converge/new-guest-schema.ts";
import { writesIds } from "../../operations/member-checks.ts";
import { commandRow, onGuest, planTask } from "../guest-command.ts";
import { withDiskCaches } from "../shared/disk-cache.ts";
import { keptRecordWarnings, RemoteGuest, refuseExisting } from "../shared/remote-guest.ts";
import { poolHost } from "../volumes/pools.ts";

const { name, hostClass, pool } = newGuestFields.shape;

export const clone = commandRow({
  ...onGuest("clone", { name, host_class: hostClass.optional(), down: z.boolean().optional(), pool }),
  summary: "Copies a guest and its disks under a new name.",
  right: "policy",
  text: ({ guest, name }) => `clone ${guest} ${name}`,
  guests: ({ guest, name }) => [guest, name],
  steps: () => ["clone", "policy"],
  async plan(command, { fleet, id }) {
    const { name, down: isDown = false, host_class: hostClass, pool } = command;
    const guest = await RemoteGuest.find(command.guest, fleet);
    await refuseExisting(name, fleet);
    if (pool !== undefined) await poolHost(pool, fleet, guest.host);
    const { plan, step } = await planTask(guest, { kind: "clone", name, uuid: id, pool });
    const xml = await withDiskCaches(plan.xml ?? "", step.paths ?? [], fleet);
    const tag = writesIds(await fleet.rollout()) ? id : undefined;
    return {
      host: guest.host,
      sentences: [
        ...(await keptRecordWarnings(name, fleet)),
        ...plan.sentences,
        isDown ? `${name} stays off until its environment_state is "create".` : `${name} starts once it is copied.`,
      ],
      steps: [step, { kind: "policy", edit: { kind: "clone", name, xml, isDown, hostClass, id: tag } }],
    };
  },
});
