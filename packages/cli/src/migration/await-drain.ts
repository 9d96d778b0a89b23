import type { AgentClient } from "@berth/agent/api/client";
import type { MovePlan } from "@berth/agent/migration/calls";
import type { GuestItem } from "@berth/agent/status/items/status-items";
import { formatCount } from "@berth/model";
import { abbreviateList } from "../core/confirm.ts";
import type { Session } from "../core/session.ts";
import { type Progress, waitUntil } from "../core/wait-until.ts";
import type { MoveOptions } from "./move-options.ts";
import { MoveProgress } from "./move-progress.ts";

/** Shows progress until `host` owns no guest. @throws CliError NOT_DONE_YET */
export async function awaitDrain(
  client: AgentClient,
  host: string,
  plans: readonly MovePlan[],
  options: Pick<MoveOptions, "progress"> & { readonly timeoutSeconds: number },
  session: Session,
): Promise<void> {
  const progress = new MoveProgress(client, session, options.progress);
  const poll = async (): Promise<Progress> => {
    const owned = await ownedBy(client, host);
    // During post-copy a guest still depends on the source host, which no longer owns it.
    const isSending = await progress.isSending(plans);
    return owned.done && isSending ? { done: false, left: `${host} is still sending memory` } : owned;
  };
  const quiet = plans.some(({ how }) => how === "live");
  await waitUntil({ poll, timeoutSeconds: options.timeoutSeconds, what: "the drain", quiet }, session);
  if (progress.unconfirmed.length > 0)
    session.note(
      `warning: ${host} cannot be reached, and may still be sending the memory of ${abbreviateList(progress.unconfirmed)}. ` +
        `A guest in post-copy would crash without it, so check \`virsh list\` on ${host} before you power it off.`,
      "yellow",
    );
}

async function ownedBy(client: AgentClient, host: string): Promise<Progress> {
  const owned = await guestsOf(client, host);
  if (owned.length === 0) return { done: true };
  const some = owned.slice(0, 5).join(", ");
  return {
    done: false,
    left: `${host} still owns ${formatCount(owned.length, "guest")}: ${some}${owned.length > 5 ? " and more" : ""}`,
  };
}

async function guestsOf(client: AgentClient, host: string): Promise<readonly string[]> {
  const { asSeenBy, items } = await client.list("guests");
  return [
    ...new Set(
      items
        .filter((guest) => isOwnedBy(host, guest, asSeenBy) && guest.held_until === undefined)
        .map(({ name }) => name),
    ),
  ];
}

/** Uses the local agent's own state if `host` is this host, and the owner known through gossip otherwise. */
function isOwnedBy(host: string, { here, owner }: GuestItem, self: string): boolean {
  return host === self ? here?.owned === true : owner === host;
}
