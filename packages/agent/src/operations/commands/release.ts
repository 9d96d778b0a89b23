import { guestWord } from "@berth/model";
import * as z from "zod";
import { requireDestination, requireGuest, requireOwnedHere, requireOwner, whyStranded } from "../guest-checks.ts";
import { refusal } from "../host-checks.ts";
import { name, operation } from "../operation.ts";

export const release = operation({
  schema: z.strictObject({ kind: z.literal("release"), guest: name, to: name.optional() }),
  access: "remote",
  describe: ({ guest, to }) => `release ${guest}${to === undefined ? "" : ` for ${to}`}`,
  target: requireOwner,
  validate({ kind, guest, to }, { snapshot, host, strict, remote }) {
    if (remote) requireOwnedHere(guest, to, snapshot);
    if (to !== undefined) {
      if (strict) requireDestination(guest, host, to, snapshot, "release");
      return { steps: [{ kind, guest, to }] };
    }
    const why = strict ? whyStranded(requireGuest(guest, snapshot), host, snapshot, "release") : undefined;
    if (why === undefined) return { steps: [{ kind, guest }] };
    throw refusal(
      `no other host would take ${guest}, so it would stay off: ${why}`,
      `\`berth explain ${guestWord(guest)} --on HOST\` has the details.`,
    );
  },
});
