import type { GuestId } from "@berth/claims";
import { heldText, holdAgainst } from "@berth/fleet/membership/holds";
import type { MigrationContext } from "../context.ts";

export function whyHeld({ ownership, self }: MigrationContext, guest: GuestId): string | undefined {
  const hold = holdAgainst({ kind: "move", guest, boots: false }, self, ownership.standing());
  return hold && heldText(hold);
}
