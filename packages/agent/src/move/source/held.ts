import type { GuestId } from "@berth/claims";
import { heldText, holdAgainst } from "../../fleet/holds.ts";
import type { MoveSurroundings } from "../move-parts.ts";

/** The hold under which the protocol does not let this guest go, in words. */
export function whyHeld({ machine, clock, self }: MoveSurroundings, guest: GuestId): string | undefined {
  const hold = holdAgainst({ kind: "move", guest, boots: false }, self, machine.standing(clock.now()));
  return hold && heldText(hold);
}
