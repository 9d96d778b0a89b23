/** No policy returns a guest to a disk that a restore or a move has left, so a preview must not announce that. */
import type { DetailsItem } from "@berth/agent/operations/fleet-details";
import type { PromiseChange } from "@berth/host-policy/rollout/promise-changes";
import { type AgentOptions, connect } from "../core/agent-session.ts";
import type { Session } from "../core/session.ts";

export interface PreviewedChange extends PromiseChange {
  /** The change will not happen, and `text` says so. */
  readonly isKept?: true;
}

/** Asks the agent about each guest whose disk would get another source. A preview also works without an agent. */
export async function withSettledDisks(
  changes: readonly PromiseChange[],
  options: AgentOptions,
  session: Session,
): Promise<readonly PreviewedChange[]> {
  const detailsOf = async (guest: string) => (await (await connect(options, session)).details(guest)).items[0];
  const previewed: PreviewedChange[] = [];
  for (const change of changes) {
    const details = change.newSource && (await detailsOf(change.name).catch(() => undefined));
    const text = details && keptText(change, details);
    previewed.push(text === undefined ? change : { ...change, text, isKept: true });
  }
  return previewed;
}

/** Says what happens instead of a change that will not happen. */
export function keptText(
  { part, newSource }: Pick<PromiseChange, "part" | "newSource">,
  { settled_disks: settled = {}, left_disks: left = [] }: Pick<DetailsItem, "settled_disks" | "left_disks">,
): string | undefined {
  if (newSource === undefined) return undefined;
  if (left.some(({ target, source }) => target === newSource.target && source === newSource.source))
    return `${part} stays detached, because a restore or a move to a pool has left ${newSource.source}; a disk that may have succeeded it stays attached, even if this change removes it`;
  const disk = settled[newSource.target];
  if (disk === undefined || disk === newSource.source) return undefined;
  return `${part} stays on ${disk}, because no policy changes a disk after a restore or a move to a pool`;
}
