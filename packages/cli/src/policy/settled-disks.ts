/** No policy returns a guest to a disk that a restore or a move has left, so a preview must not announce that. */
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
  const settledOf = async (guest: string) =>
    (await (await connect(options, session)).details(guest)).items[0]?.settled_disks;
  const previewed: PreviewedChange[] = [];
  for (const change of changes) {
    const { name, part, newSource } = change;
    const disk = newSource && (await settledOf(name).catch(() => undefined))?.[newSource.target];
    if (disk === undefined || disk === newSource?.source) previewed.push(change);
    else {
      const text = `${part} stays on ${disk}, because no policy changes a disk after a restore or a move to a pool`;
      previewed.push({ ...change, text, isKept: true });
    }
  }
  return previewed;
}
