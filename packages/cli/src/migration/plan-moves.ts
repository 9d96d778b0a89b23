import type { AgentClient } from "@berth/agent/api/client";
import type { CallRequest, MovePlan } from "@berth/agent/migration/calls";
import { AgentError } from "@berth/runtime/agent-error";
import { Semaphore } from "@berth/runtime/process/semaphore";
import type { Session } from "../core/session.ts";
import { painter } from "../output/colour.ts";
import type { OutcomeOptions } from "../output/outcomes.ts";
import { renderTable } from "../output/table.ts";
import type { MoveOptions } from "./move-options.ts";
import { planView } from "./move-views.ts";

/** Without `to` the owner chooses. */
export interface WantedMove {
  readonly guest: string;
  readonly from: string;
  readonly to?: string | undefined;
}

/** Each plan asks two libvirtds. */
const plansAtOnce = 4;

/** Undefined where this host's agent, or the one that is asked, is of a release without live moves. */
export async function unlessOlder<Result>(call: Promise<Result>): Promise<Result | undefined> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof AgentError && error.code === "NOT_FOUND") return undefined;
    throw error;
  }
}

/** Each reachable host reports the migrations that it sends or has sent. */
export async function listMoves(client: AgentClient) {
  const { items: hosts, asSeenBy, unreachable } = await client.list("hosts");
  const asked = hosts.filter(({ state, hypervisor }) => state === "up" && hypervisor);
  const lists = await Promise.all(asked.map(({ name }) => unlessOlder(client.move(name, "list", {}))));
  return { items: lists.flatMap((answer) => answer?.items ?? []), asSeenBy, unreachable };
}

/** Changes nothing. */
export function planMoves(client: AgentClient, wanted: readonly WantedMove[]): Promise<MovePlan[]> {
  const among = wanted.filter(({ to }) => to === undefined).map(({ guest }) => guest);
  const turn = new Semaphore(plansAtOnce);
  const plan = async ({ guest, from, to }: WantedMove): Promise<MovePlan> =>
    (await unlessOlder(client.move(from, "plan", { guest, to, among }))) ??
    bootPlan({ guest, from, to }, `the release on ${from} does not support live migration`, `upgrade Berth on ${from}`);
  return Promise.all(wanted.map((move) => turn.run(() => plan(move))));
}

/** For a guest whose owner need not be asked. */
export function bootPlan({ guest, from, to }: WantedMove, reason: string, remedy: string | null): MovePlan {
  return { guest, from, to: to ?? null, how: "boot", reason, remedy, memory_bytes: 0, disk_bytes: 0 };
}

/** Of a dry run it is the answer, on stdout; else it is said beside. */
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

/** Returns once the owners have taken them. A guest that was planned to go live does not boot instead. */
export async function startMoves(
  client: AgentClient,
  plans: readonly MovePlan[],
  terms: Omit<CallRequest<"start">, "moves">,
): Promise<void> {
  for (const [from, own] of Map.groupBy(plans, (plan) => plan.from)) {
    const moves = own.map(({ guest, to, how }) => ({
      guest,
      ...(to !== null && how !== "stay" && { to }),
      boots: how !== "live",
    }));
    const taken = await unlessOlder(client.move(from, "start", { ...terms, moves }));
    if (taken !== undefined || terms.drain === true) continue;
    for (const { boots: _, ...move } of moves)
      await client.operate({ host: from, command: { kind: "release", ...move }, operator: terms.operator });
  }
}
