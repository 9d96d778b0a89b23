import { guestHold, hostHold } from "@berth/fleet/membership/holds";
import { AgentError } from "@berth/runtime/agent-error";
import * as z from "zod";
import { operation } from "../operation.ts";

export const switchingOff = operation({
  schema: z.strictObject({ kind: z.literal("switching-off") }),
  describe: () => "switching-off",
  validate({ kind }, { snapshot: { claims }, host, strict }) {
    const isHeld =
      hostHold(claims, host) || claims.guests.some(({ guest, owned }) => owned && guestHold(claims, guest));
    if (strict && !isHeld)
      throw new AgentError("NOT_FOUND", `nothing is held on ${host}`, {
        remedy: "`berth drain` moves its guests away.",
      });
    return { steps: [{ kind }] };
  },
});
