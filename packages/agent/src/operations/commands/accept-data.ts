import { guestHold } from "@berth/fleet/membership/holds";
import * as z from "zod";
import { obstacleOn, refuseDuringJob, requireGuest } from "../guest-checks.ts";
import { refusal } from "../host-checks.ts";
import { name, operation } from "../operation.ts";

/** The only way to start a guest from data other than what it last wrote. It applies to one start on this host. */
export const acceptData = operation({
  schema: z.strictObject({ kind: z.literal("accept-data"), guest: name, overlay: z.boolean() }),
  response: ["acceptsData"],
  describe: ({ guest, overlay }) => `accept other data for ${guest}${overlay ? ", with its unrecorded overlay" : ""}`,
  validate({ guest, overlay }, { snapshot, host }) {
    const { view, claim, adverts } = requireGuest(guest, snapshot);
    refuseDuringJob(guest, snapshot, ({ step }) => step === "revert-snapshot" || step === "use-restored");
    const obstacle = obstacleOn(host, guest, snapshot, "accept-data");
    if (obstacle !== undefined) throw refusal(`${host} would not take ${guest}: ${obstacle}`);
    // The last advert of a silent host counts while that host demonstrably keeps its lease.
    const alive = new Set([
      host,
      ...(view?.mayRunOn?.reason === "extension" ? [view.mayRunOn.host] : []),
      ...snapshot.peers.flatMap(({ state, member }) => (state === "up" ? [member.hostId] : [])),
    ]);
    const active = adverts.find(({ origin, advert }) => advert.state !== "off" && alive.has(origin));
    if (active !== undefined && active.origin === claim?.claim.owner)
      throw refusal(`${guest} is ${active.advert.state} on ${active.origin}, with the data it last wrote`);
    const acceptsData = { guest, overlay };
    // A held guest is not started here: the operator starts it manually, for example after restoring its disk.
    if (guestHold(snapshot.claims, guest) !== undefined) return { steps: [], acceptsData };
    return { steps: [{ kind: view?.owned === true ? "retry" : "claim", guest }], acceptsData };
  },
});
