import { AgentError } from "@berth/runtime/agent-error";
import * as z from "zod";
import type { MovePlan } from "../../migration/calls.ts";
import { refusal, requireNotHeld } from "../host-checks.ts";
import { migrationOptions, operation } from "../operation.ts";

export const planBalance = operation({
  schema: z.strictObject({ kind: z.literal("plan-balance") }),
  access: "dry-run",
  describe: () => "balance",
  validate(_command, { snapshot, host }) {
    requireNotHeld(snapshot, []);
    if (snapshot.policy.generation === 0)
      throw new AgentError("ELSEWHERE", `${host} has no policy, so it does not know where guests may run`, {
        remedy: "Run it on a host with guests.",
      });
    return { steps: [] };
  },
});

/** Executed by `workflows.ts`. */
export const balance = operation({
  schema: z.strictObject({ kind: z.literal("balance"), boot: z.boolean().optional(), ...migrationOptions }),
  response: ["moves", "staying", "reasons"],
  describe: () => "balance",
  validate({ boot = false, confirmed = [] }, context) {
    const unable = confirmed.find((move) => !mayBalance(move, boot));
    if (unable !== undefined)
      throw refusal(`${unable.guest} cannot migrate live`, 'Leave it out of "confirmed"; "boot" allows a restart.');
    return planBalance.validate({ kind: "plan-balance" }, context);
  },
});

export function mayBalance({ how }: MovePlan, boot: boolean): boolean {
  return how === "live" || (how === "boot" && boot);
}
