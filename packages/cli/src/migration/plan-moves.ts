import type { AgentClient } from "@berth/agent/api/client";
import type { CallRequest, MovePlan } from "@berth/agent/migration/calls";
import { AgentError } from "@berth/runtime/agent-error";
import { Semaphore } from "@berth/runtime/process/semaphore";
import type { Session } from "../core/session.ts";
import { painter } from "../output/color.ts";
import type { OutcomeOptions } from "../output/outcomes.ts";
import { renderTable } from "../output/table.ts";
import type { MoveOptions } from "./move-options.ts";
import { planView } from "./move-views.ts";

/** A requested move. If `to` is absent, the guest's owner chooses the destination. */
export interface WantedMove {
  readonly guest: string;
  readonly from: string;
  readonly to?: string | undefined;
}

/** Limits concurrent planning requests, because each one queries libvirtd on two hosts. */
const concurrentPlansMax = 4;

/** Returns undefined if the local or the remote agent runs a release without live migration. */
export async function ifSupported<Result>(call: Promise<Result>): Promise<Result | undefined> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof AgentError && error.code === "NOT_FOUND") return undefined;
    throw error;
  }
}

export async function listMoves(client: AgentClient) {
  const { items: hosts, asSeenBy, unreachable } = await client.list("hosts");
  const queried = hosts.filter(({ state, hypervisor }) => state === "up" && hypervisor);
  const lists = await Promise.all(queried.map(({ name }) => ifSupported(client.move(name, "list", {}))));
  return { items: lists.flatMap((response) => response?.items ?? []), asSeenBy, unreachable };
}

/** Asks each guest's owner how the guest would move, without changing anything. */
export function planMoves(client: AgentClient, wanted: readonly WantedMove[]): Promise<MovePlan[]> {
  const among = wanted.filter(({ to }) => to === undefined).map(({ guest }) => guest);
  const limiter = new Semaphore(concurrentPlansMax);
  const plan = async ({ guest, from, to }: WantedMove): Promise<MovePlan> =>
    (await ifSupported(client.move(from, "plan", { guest, to, among }))) ??
    bootPlan({ guest, from, to }, `the release on ${from} does not support live migration`, `upgrade Berth on ${from}`);
  return Promise.all(wanted.map((move) => limiter.run(() => plan(move))));
}

export function bootPlan({ guest, from, to }: WantedMove, reason: string, remedy: string | null): MovePlan {
  return { guest, from, to: to ?? null, how: "boot", reason, remedy, memory_bytes: 0, disk_bytes: 0 };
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

/** Returns once the owners have accepted the moves. A guest planned for live migration is never restarted instead. */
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
    const taken = await ifSupported(client.move(from, "start", { ...terms, moves }));
    if (taken !== undefined || terms.drain === true) continue;
    for (const { boots: _, ...move } of moves)
      await client.operate({ host: from, command: { kind: "release", ...move }, operator: terms.operator });
  }
}
