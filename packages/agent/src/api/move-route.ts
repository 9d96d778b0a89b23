import { holdAgainst, refuseHeld } from "../fleet/holds.ts";
import { type OperatorCall, operatorCalls } from "../move/move-calls.ts";
import { RefusedRequest } from "./api-failure.ts";
import type { RunningAgent } from "./running-agent.ts";

/** `POST /v1/moves/HOST/CALL`: passed on to that host, which checks the body. @throws RefusedRequest, AgentError */
export function askOfMoves(
  agent: RunningAgent,
  [host = "", call = ""]: readonly string[],
  body: unknown,
): Promise<object> {
  if (call === "start") {
    const { claims } = agent.snapshot();
    for (const { guest, to = host, boots } of operatorCalls.start[0].safeParse(body).data?.moves ?? [])
      refuseHeld(holdAgainst({ kind: "move", guest, to, boots }, host, claims));
  }
  if (agent.moves !== undefined && Object.hasOwn(operatorCalls, call))
    return agent.moves.ask(host, call as OperatorCall, body as never);
  throw new RefusedRequest(404, "NOT_FOUND", `this agent has nothing at /v1/moves/${host}/${call}`);
}
