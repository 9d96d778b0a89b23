import { guestHold, refuseHeld } from "@berth/fleet/membership/holds";
import { startCommand, stoppedOf, stoppedText } from "@berth/fleet/membership/stops";
import { guestWord, isManagedType } from "@berth/model";
import * as z from "zod";
import { itemsOf } from "../../status/views/fleet-guests.ts";
import { reachabilityByHost } from "../../status/views/reachability.ts";
import { requireGuest, requireOwnedHere, requireOwner } from "../guest-checks.ts";
import { refusal } from "../host-checks.ts";
import { name, operation } from "../operation.ts";

/** The guest keeps its process and its claim, so the protocol is not involved. */
export const reboot = operation({
  schema: z.strictObject({ kind: z.literal("reboot"), guest: name, force: z.boolean().optional() }),
  response: ["reboots"],
  access: "remote",
  describe: ({ guest, force }) => `reboot ${guest}${force === true ? " --force" : ""}`,
  target: (command, snapshot) =>
    stoppedOf(snapshot, command.guest) === undefined ? requireOwner(command, snapshot) : snapshot.self,
  validate({ kind, guest, force = false }, { snapshot, host }) {
    const known = requireGuest(guest, snapshot);
    const { promise, view } = known;
    const stopped = stoppedOf(snapshot, guest);
    if (stopped !== undefined)
      throw refusal(`${guest} is ${stoppedText(stopped)}`, `\`${startCommand(guest)}\` starts it`);
    if (promise !== undefined && isManagedType(promise.type))
      throw refusal(
        `${guest} is of type ${promise.type} and runs on no host of the fleet`,
        "use that platform's tools",
      );
    refuseHeld(guestHold(snapshot.claims, guest));
    const remedy = `\`berth explain ${guestWord(guest)}\` has the details.`;
    const reachability = reachabilityByHost(snapshot);
    const state = itemsOf(known, snapshot, reachability).find((copy) => copy.host === host)?.state ?? "off";
    // An unreachable owner is reported later, when the command is sent.
    if (state !== "running" && reachability.get(host)?.isReachable === true)
      throw refusal(`${guest} is not running on ${host}: its state is ${state}`, remedy);
    if (host === snapshot.self) {
      requireOwnedHere(guest, undefined, snapshot);
      if (view?.phase === "moving") throw refusal(`${guest} is migrating`, "try again when the migration has ended");
      if (view?.phase !== "running") throw refusal(`${guest} cannot be rebooted now: ${view?.reason}`, remedy);
    }
    return { steps: [], reboots: { kind, guest, force } };
  },
});
