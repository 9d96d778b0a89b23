import * as z from "zod";
import { refuseHeld } from "../../membership/holds.ts";
import { operation, voters } from "../operation.ts";

export const changeVoters = operation({
  schema: z.strictObject({ kind: z.literal("change-voters"), voters }),
  describe: ({ voters }) => `change-voters to ${voters.map(({ host }) => host).join(", ")}`,
  validate: ({ kind, voters }) => ({ steps: [{ kind, voters }] }),
});

/** Only checks that the membership may change. The CLI itself signs the new member list with the fleet key. */
export const changeMembers = operation({
  schema: z.strictObject({ kind: z.literal("change-members") }),
  access: "dry-run",
  describe: () => "change the members",
  validate(_command, { snapshot }) {
    refuseHeld(snapshot.claims.holds?.orders[0]);
    return { steps: [] };
  },
});
