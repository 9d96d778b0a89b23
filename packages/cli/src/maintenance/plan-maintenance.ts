import type { AgentClient } from "@berth/agent/api/client";
import type { MovePlan } from "@berth/agent/migration/calls";
import { CliError } from "../core/cli-error.ts";
import { abbreviateList } from "../core/confirm.ts";
import { prepare } from "../core/operation.ts";

export interface Allowances {
  readonly allowRestart?: true;
  readonly allowStop?: true;
}

/** Checks that the fleet can do without this host, and plans its drain. @throws CliError or AgentError REFUSED */
export async function planMaintenance(client: AgentClient, operator: string, { allowRestart, allowStop }: Allowances) {
  await prepare(client, { command: { kind: "plan-maintenance" }, operator });
  const { plan } = await prepare(client, { command: { kind: "drain", allow_stranded: true, migrate: {} }, operator });
  const { host, moves = [] } = plan;
  const stopped = moves.filter(({ how, to }) => how === "stay" || to === null);
  const restarted = moves.filter((move) => move.how !== "live" && !stopped.includes(move));
  if (!allowStop) refuse(stopped, "stop", "--allow-stop keeps such guests off until this host is back.");
  if (!allowRestart) refuse(restarted, "restart", "--allow-restart restarts such guests on another host.");
  const command = { kind: "drain", allow_stranded: stopped.length > 0, migrate: { confirmed: moves } } as const;
  const { send } = await prepare(client, { command, operator });
  return { host, moves, drain: () => send() };
}

function refuse(moves: readonly MovePlan[], verb: string, remedy: string): void {
  const [first] = moves;
  if (first === undefined) return;
  const names = abbreviateList(moves.map(({ guest }) => guest));
  throw new CliError(
    "REFUSED",
    `${names} would have to ${verb} (${first.guest}: ${first.reason ?? "no other host can take it"})`,
    { remedy },
  );
}
