/** Records why a host that may run a guest is a poor choice for it. A drawback never keeps a guest off. */
import type { Drawback } from "../../base/events.ts";
import type { GuestId } from "../../base/types.ts";
import type { ControllerContext } from "../context.ts";
import { forgetDestination } from "../state/departure.ts";

export function onDrawbacks({ here, all, touch }: ControllerContext, drawbacks: readonly Drawback[]): void {
  const before = here.drawbacks;
  here.drawbacks = new Map<GuestId, Drawback[]>();
  for (const drawback of drawbacks) {
    const { guest, host } = drawback;
    here.drawbacks.set(guest, [...(here.drawbacks.get(guest) ?? []), drawback]);
    const g = all.get(guest);
    if (g?.plannedDestination?.host !== host || before.get(guest)?.some((each) => each.host === host)) continue;
    // A guest that is already being stopped keeps the destination that was checked for it.
    if (g.stoppingSinceMs !== undefined) continue;
    forgetDestination(g);
    touch(g);
  }
}
