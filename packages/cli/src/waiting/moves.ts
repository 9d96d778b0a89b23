import type { AgentClient } from "@berth/agent/api/client";
import type { MoveItem, MovePlan } from "@berth/agent/migration/calls";
import { isOpen, type OperationItem } from "@berth/agent/status/items/operation-items";
import { drainOperation, moveOperation } from "@berth/agent/status/views/operations";
import { CliError } from "../core/cli-error.ts";
import { abbreviateList } from "../core/confirm.ts";
import type { Session } from "../core/session.ts";
import type { MoveOptions } from "../migration/move-options.ts";
import { MoveProgress } from "../migration/move-progress.ts";
import { progressOf } from "./operation-progress.ts";
import { type Progress, waitUntil } from "./wait.ts";

type Options = Pick<MoveOptions, "progress"> & { readonly timeoutSeconds: number };

/** @throws CliError MOVE_FAILED (only after all moves have ended), NOT_DONE_YET */
export async function followMoves(
  client: AgentClient,
  plans: readonly MovePlan[],
  { progress: format, timeoutSeconds }: Options,
  session: Session,
): Promise<readonly MoveItem[]> {
  const progress = new MoveProgress(client, session, format);
  let items: readonly MoveItem[] = [];
  let moves: readonly OperationItem[] = [];
  const itemOf = (name: string) => items.find(({ guest }) => guest === name);
  const names = (some: readonly OperationItem[]) => abbreviateList(some.map(({ id }) => id));
  const poll = async (): Promise<Progress> => {
    items = await progress.poll(plans);
    const copies = (await client.list("guests")).items;
    moves = plans.map((plan) => moveOperation(plan, itemOf(plan.guest), copies));
    return moves.some(isOpen) ? { done: false, left: `still moving: ${names(moves.filter(isOpen))}` } : { done: true };
  };
  await waitUntil({ poll, timeoutSeconds, what: "the move", quiet: true, listedBy: client }, session);
  const failed = moves.filter(({ state }) => state === "failed");
  if (failed.length === 0) return items;
  // The progress has shown the reasons of the failures that a source lists.
  const unlisted = failed.find(({ id }) => itemOf(id) === undefined);
  throw new CliError("MOVE_FAILED", unlisted?.detail ?? `${names(failed)} did not move`, {
    remedy: "`berth get guests` shows where each guest runs.",
  });
}

/** Shows progress until `host` owns no guest. @throws CliError NOT_DONE_YET */
export async function awaitDrain(
  client: AgentClient,
  host: string,
  plans: readonly MovePlan[],
  { progress: format, timeoutSeconds }: Options,
  session: Session,
): Promise<void> {
  const progress = new MoveProgress(client, session, format);
  const poll = async () => {
    const { asSeenBy, items } = await client.list("guests");
    return progressOf(drainOperation(host, items, asSeenBy, await progress.isSending(plans)));
  };
  const quiet = plans.some(({ how }) => how === "live");
  await waitUntil({ poll, timeoutSeconds, what: "the drain", quiet, listedBy: client }, session);
  if (progress.unconfirmed.length > 0)
    session.note(
      `warning: ${host} cannot be reached, and may still be sending the memory of ${abbreviateList(progress.unconfirmed)}. ` +
        `A guest in post-copy would crash without it, so check \`virsh list\` on ${host} before you power it off.`,
      "yellow",
    );
}
