import { shutdownWithinMaxMs, stopOrder } from "@berth/claims";
import { z } from "zod";
import { guestItems } from "../../status/views/fleet-guests.ts";
import { unreachableHosts } from "../host-checks.ts";
import { requireVoters } from "../member-checks.ts";
import { operation, text } from "../operation.ts";

/** Neither a hold nor an unreachable host refuses a shutdown, because a battery does not wait. */
export const shutdown = operation({
  schema: z.strictObject({
    kind: z.literal("shutdown"),
    within_seconds: z
      .number()
      .min(1)
      .max(shutdownWithinMaxMs / 1_000)
      .optional(),
    poweroff: z.boolean().optional(),
    operator: text,
  }),
  response: ["stopping", "left_out"],
  describe: ({ poweroff }) => (poweroff ? "fleet shutdown --poweroff" : "fleet shutdown"),
  validate({ kind, within_seconds: seconds, poweroff: powersOff = false }, { snapshot }) {
    // The last host to run the command may find the other voters off already.
    if (snapshot.claims.shutdown?.fleet === undefined) requireVoters("shut the fleet down", "shutdown", snapshot);
    const left_out = unreachableHosts(snapshot);
    const { levels } = stopOrder(snapshot.claims.guests);
    const stopping = guestItems(snapshot)
      .filter((copy) => copy.protected && (copy.state === "running" || copy.state === "paused"))
      .flatMap(({ name: guest, host }) => (host === null ? [] : { guest, host, step: levels.get(guest) ?? 1 }))
      .sort((a, b) => a.step - b.step);
    const deadline = seconds !== undefined && { withinMs: Math.round(seconds * 1_000) };
    return { steps: [{ kind, powersOff, ...deadline, stamp: snapshot.wallClockMs }], stopping, left_out };
  },
});

export const cancelShutdown = operation({
  schema: z.strictObject({ kind: z.literal("cancel-shutdown"), operator: text }),
  response: ["unchanged"],
  describe: () => "fleet shutdown --cancel",
  validate({ kind }, { snapshot }) {
    const unchanged = snapshot.claims.shutdown?.fleet === undefined;
    if (unchanged) requireVoters("cancel a shutdown", "shutdown", snapshot);
    return { steps: [{ kind, stamp: snapshot.wallClockMs }], unchanged };
  },
});
