/**
 * Commands that plan migrations and then execute several simpler commands. They run in the agent, so they complete even
 * if the client disconnects.
 */
import { balance, type MeasuredLoad, type PlacementSnapshot } from "@berth/claims";
import type { MovePlan } from "../migration/calls.ts";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import type { OperationRequest, Plan } from "./check-request.ts";
import type { Command } from "./command-table.ts";
import { mayBalance } from "./commands/balance.ts";
import { refusal, requireHost } from "./host-checks.ts";
import { bootPlan, type MovePort, planMoves, startMoves } from "./plan-moves.ts";

export interface WorkflowPort extends MovePort {
  operate(request: OperationRequest): Promise<unknown>;
  /** Applies `checkRequest` to the agent's current state. */
  check(request: OperationRequest): Promise<Plan>;
  snapshot(): Promise<AgentSnapshot>;
  books(): Promise<PlacementSnapshot>;
  measuredLoad(): Promise<MeasuredLoad | undefined>;
}

type Request = Omit<OperationRequest, "command"> & { readonly operator: string };
type CommandOf<Kind> = Extract<Command, { kind: Kind }>;

/** A workflow is always strict. @returns undefined if the command is not a workflow */
export function runWorkflow(
  port: WorkflowPort,
  { command, ...options }: OperationRequest & Request,
): Promise<Plan> | undefined {
  const request = { ...options, strict: true };
  if (command.kind === "balance") return runBalance(port, command, request);
  return command.kind === "drain" && command.migrate !== undefined ? runDrain(port, command, request) : undefined;
}

async function runDrain(port: WorkflowPort, command: CommandOf<"drain">, request: Request): Promise<Plan> {
  const { allow_stranded: anyway, migrate: { tuning, boot_after: bootAfter, confirmed } = {} } = command;
  const plan = await port.check({ ...request, command });
  if (plan.unchanged) return plan;
  const { host: from, guests = [] } = plan;
  // An unreachable host cannot plan. Its drain is then stored.
  const { isReachable } = requireHost(from, await port.snapshot());
  const leaving = new Set(isReachable ? guests : []);
  // Confirmed moves are not planned again, so a live migration never turns into a restart.
  const kept = (confirmed ?? []).filter((move) => move.from === from && leaving.delete(move.guest));
  const wanted = [...leaving].map((guest) => ({ guest, from }));
  const added =
    bootAfter === 0
      ? wanted.map((move) => bootPlan(move, "no time is allowed for live migration", null))
      : await planMoves(port, wanted);
  const moves = [...kept, ...added];
  await port.check({ ...request, command: { ...command, migrate: { confirmed: moves } } });
  const restarts = added.filter(({ how }) => how !== "live").map(({ guest }) => guest);
  if (confirmed !== undefined && !anyway && restarts.length > 0)
    throw refusal(
      `draining ${from} would restart ${restarts.join(", ")}, which the confirmed plan does not include`,
      "Repeat the drain to see the new plan.",
    );
  if (request.dry_run !== true) {
    // The migrations go first because they carry the drain's terms, without which the drain would restart the guests.
    await startMoves(port, moves, { tuning, drain: true, anyway, bootAfter, operator: request.operator });
    // Skip the checks this time: the migrating guests already count against their destinations' memory.
    await port.operate({
      ...request,
      command: { kind: "drain", allow_stranded: isReachable || anyway, skip_held: true },
    });
  }
  return { ...plan, moves };
}

async function runBalance(port: WorkflowPort, command: CommandOf<"balance">, request: Request): Promise<Plan> {
  const { boot = false, tuning, confirmed } = command;
  const plan = await port.check({ ...request, command });
  const chosen = confirmed === undefined ? await chooseMoves(port, boot) : { moves: confirmed };
  if (request.dry_run !== true) await startMoves(port, chosen.moves, { tuning, operator: request.operator });
  return { ...plan, ...chosen };
}

/** A guest that cannot move is pinned and the plan is recomputed, so that other guests move instead. */
async function chooseMoves(port: WorkflowPort, boot: boolean) {
  const measured = await port.measuredLoad();
  const books = await port.books();
  const staying: MovePlan[] = [];
  for (;;) {
    const pinned = new Set(staying.map(({ guest }) => guest));
    const guests = books.guests.map((one) => (pinned.has(one.guest) ? { ...one, isPinned: true } : one));
    const wanted = balance({ ...books, guests }, measured);
    const moves = await planMoves(port, wanted);
    const unable = moves.filter((move) => !mayBalance(move, boot));
    if (unable.length === 0) {
      const reasons = [...Map.groupBy(wanted, ({ from }) => from).values()].flatMap(([first]) => first?.why ?? []);
      return { moves, staying, reasons };
    }
    staying.push(...unable);
  }
}
