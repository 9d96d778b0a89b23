import { shellWord } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import { consoleCalls } from "../guests/console/console-calls.ts";
import { ownerOf, requireGuest } from "../operations/guest-checks.ts";
import { JsonText, type Route, type RouteContext, route } from "./route.ts";
import type { RunningAgent } from "./running-agent.ts";

export const consoleRoutes: readonly Route[] = [
  route({
    method: "POST",
    path: "/v1/consoles",
    permission: "operator",
    summary: "attaches; returns `host` and `session`",
    schema: consoleCalls.open[0],
    responses: { 200: "ConsoleSession" },
    handle: ({ agent }, request) => consolesOf(agent).attach(request, () => findOwner(request.guest, agent)),
  }),
  route({
    ...sessionRoute("read", "waits up to 2 s for base64 `data`, or the `end`"),
    responses: { 200: "ConsoleOutput" },
  }),
  route({
    ...sessionRoute("write", "up to 3 KiB in base64; repeat unless `accepted`"),
    responses: { 200: "ConsoleWriteResult" },
  }),
  route({ ...sessionRoute("close", "detaches"), responses: { 200: "Acknowledgment" } }),
];

function sessionRoute<Call extends "read" | "write" | "close">(call: Call, summary: string) {
  return {
    method: "POST",
    path: `/v1/consoles/HOST/${call}`,
    permission: "operator",
    summary,
    schema: consoleCalls[call][0],
    // Redaction must not alter the console data.
    handle: async ({ agent, name }: RouteContext, body: object) =>
      new JsonText(await consolesOf(agent).call(name, call, body as never)),
  } as const;
}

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
