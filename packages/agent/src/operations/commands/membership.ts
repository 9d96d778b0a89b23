import { refuseHeld } from "@berth/fleet/membership/holds";
import { refuseUnderStandby } from "@berth/fleet/membership/standby-refusal";
import * as z from "zod";
import { requireVoterSet } from "../member-checks.ts";
import { operation, voters } from "../operation.ts";

export const changeVoters = operation({
  schema: z.strictObject({ kind: z.literal("change-voters"), voters, force: z.boolean().optional() }),
  isAlwaysStrict: true,
  describe: ({ voters }) => `change-voters to ${voters.map(({ host }) => host).join(", ")}`,
  detail: ({ force }) => (force === true ? "forced" : undefined),
  validate({ kind, voters, force }, { snapshot, strict }) {
    if (force !== true) refuseUnderStandby(snapshot.claims);
    // A forced change follows a new member list at once, so this agent may not have read the new roles yet.
    if (strict) requireVoterSet(voters, snapshot, force === true);
    return { steps: [{ kind, voters, ...(force === true && { force }) }] };
  },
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
