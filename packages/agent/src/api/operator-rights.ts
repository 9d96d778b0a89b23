/** The commands of the help desk's socket. A command that is not listed here is refused there. */
import { stoppedOf } from "@berth/fleet/membership/stops";
import type { GuestCommand } from "../commands/command-table.ts";
import type { Command } from "../operations/command-table.ts";
import { jobOperator } from "../status/items/job-items.ts";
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
export function requireAllowed({ granted, agent }: RouteContext, command: Command | GuestCommand): void {
  if (granted === "admin") return;
  // A backup that counts as scheduled lets retention thin the others of its day.
  if (!allowed.includes(command.kind) || (command.kind === "back-up" && command.scheduled)) throw operatorRefusal();
  if (command.kind !== "start" && command.kind !== "stop") return;
  // Lifting or replacing the stop of a restore or a revert would end that job, which the help desk may not cancel.
  const snapshot = agent.snapshot();
  const { by = "" } = stoppedOf(snapshot, command.guest) ?? {};
  if (snapshot.jobs?.some((job) => by.startsWith(jobOperator(job))))
    throw new RefusedRequest(403, "NOT_AUTHORISED", `${command.guest} is stopped by ${by}`, {
      remedy: "Wait until `berth get jobs` shows that the job has ended. If it has failed, ask an administrator.",
    });
}
