import * as z from "zod";
import { name, operation } from "../operation.ts";

export const claim = operation({
  schema: z.strictObject({ kind: z.literal("claim"), guest: name }),
  describe: ({ guest }) => `claim ${guest}`,
  validate: ({ kind, guest }) => ({ steps: [{ kind, guest }] }),
});
