/** Promises a former guest again on the disks that it has kept. The id in its promise brings its record back. */

import { stoppedOf } from "@berth/fleet/membership/stops";
import { guestWord } from "@berth/model";
import { refusal } from "../../operations/host-checks.ts";
import { requireLevel } from "../../operations/member-checks.ts";
import type { PlanContext, PlannedCommand } from "../guest-command.ts";
import { keptDisksOf, refuseExisting } from "../shared/remote-guest.ts";
import { requireBackups } from "./backup.ts";

type Request = Partial<Record<"id" | "as" | "host_class" | "at" | "backup" | "pool" | "from", string | undefined>> & {
  readonly guest: string;
};

export async function planReturn(request: Request, { fleet }: PlanContext): Promise<PlannedCommand> {
  const { guest, id, as: name = guest, host_class: hostClass = "any" } = request;
  requireLevel(6, "--kept-disks", await fleet.rollout());
  if (id === undefined || (request.at ?? request.backup ?? request.pool ?? request.from) !== undefined)
    throw refusal("--kept-disks needs --id, and uses no backup or pool", "See `berth get former-guests`.");
  const backups = await requireBackups(fleet);
  const former = backups.formerGuest(`${guest}/${id}`);
  if (former === undefined || (await keptDisksOf(former, fleet)).length === 0)
    throw refusal(`no former guest named ${guest} has the id ${id} and kept disks`, "See `berth get former-guests`.");
  const xml = backups.returningXml(former, name);
  if (xml === undefined) throw refusal(`the record of that guest is not here`, `Run this on ${former.host}.`);
  if (former.state === "present")
    throw refusal(`${guest} has left the policy without a deletion, and may still run`, "Use `berth import`.");
  await refuseExisting(name, fleet);
  const user = backups.userOfDisks(former);
  if (user !== undefined)
    throw refusal(
      `${user} has used a disk of that guest since`,
      "Restore it from a backup instead, without --kept-disks.",
    );
  const holder = backups.nameOf(former.uuid);
  if (holder !== undefined)
    throw refusal(`${holder} has the UUID of that guest`, `Delete ${holder} first, or restore a backup with --as.`);
  const edit = { kind: "restore", xml, hostClass, meta: [], isNew: false, id: former.id } as const;
  // A stop outlasts a deletion that keeps the disks.
  const start = stoppedOf(await fleet.snapshot(), name) ? ` and \`berth start ${guestWord(name)}\` start` : " starts";
  return {
    sentences: [
      `${name} returns on ${former.disks.filter((disk) => !former.record?.extension?.detached?.includes(disk)).join(", ")}, without the tags of its former promise.`,
      `It is promised as down. \`berth set ${guestWord(name)} --up\`${start} it.`,
    ],
    steps: [{ kind: "policy", edit }],
  };
}
