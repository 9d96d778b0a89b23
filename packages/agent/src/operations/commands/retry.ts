import * as z from "zod";
import { requireOwner } from "../guest-checks.ts";
import { isForWitness } from "../host-checks.ts";
import { name, operation } from "../operation.ts";

export const retry = operation({
  schema: z.strictObject({ kind: z.literal("retry"), guest: name }),
  response: ["unchanged"],
  access: "remote",
  describe: ({ guest }) => `retry ${guest}`,
  target: requireOwner,
  validate: ({ kind, guest }, context) =>
    isForWitness(context) ? { steps: [], unchanged: true } : { steps: [{ kind, guest }] },
});
