import * as z from "zod";
import { name } from "../../operations/operation.ts";
import { commandRow, onGuest, planTask } from "../guest-command.ts";
import { asRefusal, RemoteGuest } from "../shared/remote-guest.ts";

/** QEMU would take a mere number for the ID of a snapshot. */
export const snapshotName = z
  .string()
  .regex(/^(?!\d+$)\w[\w.-]{0,62}$/, "use up to 63 ASCII letters, digits, dots and dashes, and not a mere number");

function snapshotRow<Action extends "create" | "revert" | "delete">(
  action: Action,
  summary: string,
  field: z.ZodString,
) {
  const kind = `${action}-snapshot` as const;
  return commandRow({
    ...onGuest(kind, { name: field }),
    summary,
    right: "socket",
    text: ({ guest, name }) => `snapshot ${action} ${guest} ${name}`,
    discardsState: () => action === "revert",
    steps: () => ["stop", kind, "start"],
    async plan(command, { fleet }) {
      const guest = await RemoteGuest.find(command.guest, fleet);
      const { plan, step } = await planTask(guest, { kind, name: command.name });
      const listing = action === "create" ? undefined : fleet.guestCall(guest.host, "snapshots", { guest: guest.name });
      const found = (await listing?.catch(asRefusal))?.items.find((each) => each.name === command.name);
      return {
        host: guest.host,
        snapshot: found ? { name: found.name, created_at: found.created_at } : null,
        sentences: plan.sentences,
        steps: plan.needsStop ? [{ kind: "stop" }, step, { kind: "start" }] : [step],
      };
    },
  });
}

export const createSnapshot = snapshotRow("create", "Takes a snapshot of a guest.", snapshotName);
export const revertSnapshot = snapshotRow("revert", "Returns a guest to a snapshot, and loses its later writes.", name);
export const deleteSnapshot = snapshotRow("delete", "Deletes a snapshot, and keeps the guest's current data.", name);
