import { shellWord } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import * as z from "zod";
import { guestsClaimedBy, obstacleOn, requireGuest } from "../guest-checks.ts";
import { refusal, requireHost, requireNotHeld, requireQuorum, requireUnreachable } from "../host-checks.ts";
import { name, operation, text } from "../operation.ts";

export const takeover = operation({
  schema: z.strictObject({ kind: z.literal("takeover"), guest: name, from: name, operator: text }),
  response: ["guests"],
  describe: ({ guest, from }) => `confirm-dead ${from}, claim ${guest}`,
  validate({ guest, from, operator }, context) {
    const { snapshot, host } = context;
    const remedy = `Run it on a host that can run ${guest}, or let the fleet choose: berth confirm-dead ${from}`;
    if (requireHost(host, snapshot).member?.hypervisor === false)
      throw new AgentError("ELSEWHERE", `${host} is a witness and runs no guests`, { remedy });
    requireNotHeld(snapshot, [`guest/${guest}`, `host/${from}`, `host/${host}`]);
    requireUnreachable(from, { ...context, strict: true });
    requireQuorum(snapshot);
    const owner = requireGuest(guest, snapshot).claim?.claim.owner;
    if (owner === undefined) throw new AgentError("NOT_FOUND", `${host} knows of no claim on ${guest}`);
    if (owner !== from)
      throw refusal(
        `${owner ?? "no host"} owns ${guest}, not ${from}`,
        `See \`berth explain guest/${shellWord(guest)}\`.`,
      );
    const obstacle = obstacleOn(host, guest, snapshot, "takeover");
    if (obstacle !== undefined) throw refusal(`${host} would not start ${guest}: ${obstacle}`, remedy);
    return {
      steps: [
        { kind: "confirm-dead", host: from, operator },
        { kind: "claim", guest },
      ],
      guests: guestsClaimedBy(from, snapshot).map((known) => known.guest),
    };
  },
});
