import { type Destination, type HostId, type OperatorCommand, rulesBrokenByMoves } from "@berth/claims";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import type { Command } from "./command-table.ts";
import type { Effect } from "./operation.ts";

/** Names the placement rules that a command breaks by choosing a guest's host. Absent if this host does not know them. */
export function rulesOfChosenHosts(
  command: Command,
  { steps }: Effect,
  host: HostId,
  { books }: AgentSnapshot,
): Pick<Effect, "broken_rules"> {
  const chosen = destinationsOf(command, steps, host);
  const placement = chosen.length === 0 ? undefined : books?.();
  return placement?.guests.some(({ guest }) => chosen.some((each) => each.guest === guest))
    ? { broken_rules: rulesBrokenByMoves(placement, chosen) }
    : {};
}

function destinationsOf(command: Command, steps: readonly OperatorCommand[], host: HostId): readonly Destination[] {
  const named = ({ guest, to }: { readonly guest: string; readonly to?: string | undefined }) =>
    to === undefined ? [] : [{ guest, to }];
  if (command.kind === "move") return command.moves.flatMap(named);
  if (command.kind === "plan-move") return named(command);
  return steps.flatMap((step) => {
    if (step.kind === "claim") return [{ guest: step.guest, to: host }];
    return step.kind === "release" ? named(step) : [];
  });
}
