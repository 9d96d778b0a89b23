import type { AgentClient } from "@berth/agent/api/client";
import type { MoveItem, MovePlan } from "@berth/agent/migration/calls";
import type { GuestItem } from "@berth/agent/status/items/status-items";
import { CliError } from "../core/cli-error.ts";
import { abbreviateList } from "../core/confirm.ts";
import type { Session } from "../core/session.ts";
import { type Progress, waitUntil } from "../core/wait-until.ts";
import type { MoveOptions } from "./move-options.ts";
import { MoveProgress } from "./move-progress.ts";

const remedy = "`berth get guests` shows where each guest runs.";

/** @throws CliError MOVE_FAILED (only after all moves have ended), NOT_DONE_YET */
export async function followMoves(
  client: AgentClient,
  plans: readonly MovePlan[],
  { progress: format, timeoutSeconds }: Pick<MoveOptions, "progress"> & { readonly timeoutSeconds: number },
  session: Session,
): Promise<readonly MoveItem[]> {
  const progress = new MoveProgress(client, session, format);
  let items: readonly MoveItem[] = [];
  const poll = async (): Promise<Progress> => {
    items = await progress.poll(plans);
    const copies = (await client.list("guests")).items;
    const open = plans.filter((plan) => {
      const phase = items.find(({ guest }) => guest === plan.guest)?.phase;
      if (phase === undefined && plan.how === "live")
        throw new CliError("MOVE_FAILED", `the agent of ${plan.from} restarted while ${plan.guest} was migrating`, {
          remedy,
        });
      if (phase !== undefined && phase !== "arrived" && phase !== "boot") return phase !== "failed";
      return !copies.some((copy) => hasArrived(plan, copy));
    });
    return open.length === 0 ? { done: true } : { done: false, left: `still moving: ${names(open)}` };
  };
  await waitUntil({ poll, timeoutSeconds, what: "the move", quiet: true }, session);
  const failed = items.filter(({ phase }) => phase === "failed");
  if (failed.length === 0) return items;
  throw new CliError("MOVE_FAILED", `${names(failed)} did not move`, {
    remedy,
  });
}

/** Whether the guest has arrived. `paused` counts too, because a paused guest stays paused after a live migration. */
function hasArrived({ guest, from, how }: MovePlan, { name, host, owner, state, promised }: GuestItem): boolean {
  const mayBePaused = how === "live" || promised === "suspended";
  return (
    name === guest && host !== from && host === owner && (state === "running" || (state === "paused" && mayBePaused))
  );
}

function names(moves: readonly { readonly guest: string }[]): string {
  return abbreviateList(moves.map(({ guest }) => guest));
}
