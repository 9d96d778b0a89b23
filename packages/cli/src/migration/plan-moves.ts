import type { AgentClient } from "@berth/agent/api/client";
import type { MovePlan } from "@berth/agent/migration/calls";
import type { Session } from "../core/session.ts";
import { painter } from "../output/color.ts";
import type { OutcomeOptions } from "../output/outcomes.ts";
import { renderTable } from "../output/table.ts";
import type { MoveOptions } from "./move-options.ts";
import { planView } from "./move-views.ts";

export async function listMoves(client: AgentClient) {
  const { items: hosts, asSeenBy, unreachable } = await client.list("hosts");
  const queried = hosts.filter(({ state, hypervisor }) => state === "up" && hypervisor);
  const lists = await Promise.all(queried.map(({ name }) => client.move(name, "list", {})));
  return { items: lists.flatMap((response) => response.items), asSeenBy, unreachable };
}

/** Prints the plans: on stdout for a dry run, where they are the result, and otherwise on stderr. */
export async function showPlans(
  plans: readonly MovePlan[],
  { dryRun, output }: OutcomeOptions & Pick<MoveOptions, "dryRun">,
  session: Session,
): Promise<void> {
  if (dryRun === true) return session.list(planView, plans, { output, headers: true });
  if (plans.length === 0) return;
  const table = renderTable(planView.columns, plans, { wide: false, headers: true, paint: painter(false) });
  session.note(table.trimEnd());
}
