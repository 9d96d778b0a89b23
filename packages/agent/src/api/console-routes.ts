import { shellWord } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import { consoleCalls } from "../guests/console/console-calls.ts";
import { ownerOf, requireGuest } from "../operations/guest-checks.ts";
import { type Route, route } from "./route.ts";
import type { RunningAgent } from "./running-agent.ts";

const summaries = {
  read: "waits up to 2 s for base64 `data`, or the `end`",
  write: "up to 3 KiB in base64; repeat unless `accepted`",
  close: "detaches",
} as const;

export const consoleRoutes: readonly Route[] = [
  route({
    method: "POST",
    path: "/v1/consoles",
    permission: "admin",
    summary: "attaches; returns `host` and `session`",
    schema: consoleCalls.open[0],
    handle: ({ agent }, request) => consolesOf(agent).attach(request, () => findOwner(request.guest, agent)),
  }),
  ...(["read", "write", "close"] as const).map((call) =>
    route<object>({
      method: "POST",
      path: `/v1/consoles/HOST/${call}`,
      permission: "admin",
      summary: summaries[call],
      schema: consoleCalls[call][0],
      // The response is returned as a string so that redaction cannot alter the console data.
      handle: async ({ agent, name }, body) => JSON.stringify(await consolesOf(agent).call(name, call, body as never)),
    }),
  ),
];

function consolesOf({ consoles }: RunningAgent): NonNullable<RunningAgent["consoles"]> {
  if (consoles === undefined) throw new AgentError("NOT_FOUND", "this agent does not serve consoles");
  return consoles;
}

function findOwner(guest: string, agent: RunningAgent): string {
  const snapshot = agent.snapshot();
  const owner = ownerOf(requireGuest(guest, snapshot), snapshot.self);
  if (owner !== undefined) return owner;
  const remedy = `\`berth explain guest/${shellWord(guest)}\` shows why`;
  throw new AgentError("OPERATION_INVALID", `no host owns ${guest}`, { remedy });
}
