/** The commands of the help desk's socket. A command that is not listed here is refused there. */
import type { GuestCommand } from "../commands/command-table.ts";
import type { Command } from "../operations/command-table.ts";
import { RefusedRequest } from "./api-failure.ts";
import type { RouteContext } from "./route.ts";

const allowed: readonly (Command | GuestCommand)["kind"][] = ["start", "stop", "reboot", "back-up"];

export function operatorRefusal(): RefusedRequest {
  return new RefusedRequest(
    403,
    "NOT_AUTHORISED",
    "members of operator_group may only view, start, stop and reboot guests, open consoles and make backups",
    { remedy: "Run it as root, or as a member of socket_group." },
  );
}

/** @throws RefusedRequest */
export function requireAllowed({ granted }: RouteContext, command: Command | GuestCommand): void {
  // A backup that counts as scheduled lets retention thin the others of its day.
  const isAllowed = allowed.includes(command.kind) && !(command.kind === "back-up" && command.scheduled);
  if (granted !== "admin" && !isAllowed) throw operatorRefusal();
}
