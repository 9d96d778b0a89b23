/** Gives a stopped guest another name. Its promise gets its id, by which the record follows it. */
import { stoppedOf } from "@berth/fleet/membership/stops";
import { guestWord } from "@berth/model";
import { newGuestFields } from "../../converge/new-guest-schema.ts";
import type { JobStep } from "../../jobs/engine/job-schema.ts";
import { refusal } from "../../operations/host-checks.ts";
import { requireLevel } from "../../operations/member-checks.ts";
import { commandRow, onGuest, planTask } from "../guest-command.ts";
import { keptRecordWarnings, RemoteGuest, refuseExisting } from "../shared/remote-guest.ts";

export const rename = commandRow({
  ...onGuest("rename", { name: newGuestFields.shape.name }),
  summary: "Renames a stopped guest. It keeps its disks, snapshots, backups, firmware state and addresses.",
  right: "policy",
  text: ({ guest, name }) => `rename ${guest} ${name}`,
  guests: ({ guest, name }) => [guest, name],
  steps: () => ["identify", "policy", "take-name", "stop"],
  async plan({ guest, name }, { fleet, id: jobId }) {
    // @until 0.7.0: release 0.5.0 would not know the guest by its tag.
    requireLevel(6, "`berth rename`", await fleet.rollout());
    if (name === guest) throw refusal(`${guest} already has that name`);
    const remote = await RemoteGuest.find(guest, fleet);
    await refuseExisting(name, fleet);
    const state = fleet.backups?.guest(guest)?.promise.state;
    if (state === undefined) throw refusal(`the policy does not promise ${guest}`, "Rename it with `virsh domrename`.");
    if (state === "suspended" || (state !== "down" && stoppedOf(await fleet.snapshot(), guest) === undefined))
      throw refusal(`${guest} is not stopped`, `Run \`berth stop ${guestWord(guest)}\` first.`);
    const { plan, step } = await planTask(remote, { kind: "identify", id: jobId });
    const id = plan.guestId as string;
    // The guest is promised as down until the new name has its own stop.
    const steps: JobStep[] = [
      step,
      { kind: "policy", edit: { kind: "rename", name, id } },
      { kind: "take-name", guest: name, task: { kind: "take-name", from: guest, guestId: id } },
    ];
    if (state !== "down")
      steps.push({ kind: "stop", guest: name }, { kind: "policy", edit: { kind: "bring-up", name, state } });
    const later = state === "down" ? "" : ` until \`berth start ${guestWord(name)}\``;
    return {
      host: remote.host,
      sentences: [...(await keptRecordWarnings(name, fleet)), `${guest} is renamed to ${name}, and stays off${later}.`],
      steps,
    };
  },
});
