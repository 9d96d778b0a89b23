import { formatCount, formatDuration } from "@berth/model";
import type { StatusItem } from "../items/status-items.ts";

export function leaseText({ lease }: Pick<StatusItem, "lease">): string {
  const { held, remaining_seconds: left, incarnation, voters_heard, voters_needed, voters_total } = lease;
  const all = formatCount(voters_total, "voter");
  const voters = `${voters_heard} of ${all} reachable, ${voters_needed} needed`;
  return held
    ? `held, ${leaseLeftText(left)} left, incarnation ${incarnation}; ${voters}`
    : `none, incarnation ${incarnation}; ${voters}`;
}

export function leaseLeftText(seconds: number): string {
  return seconds < 120 ? `${seconds} s` : formatDuration(seconds);
}

export function deadManText({ dead_man: deadMan }: Pick<StatusItem, "dead_man">): string {
  const { sign, expired, watchdog, hypervisor_up } = deadMan;
  if (sign !== "alive")
    return `${sign}: no guest is started or resumed here until it responds (systemctl status berth-dead-man)`;
  const notes = [
    ...(expired === true ? ["its deadline has passed: it is stopping protected guests"] : []),
    watchdog === "absent" ? "no watchdog device" : `watchdog ${watchdog ?? "unknown"}`,
    ...(hypervisor_up === false ? ["no hypervisor connection, so it can only kill guests"] : []),
  ];
  return `alive, ${notes.join(", ")}`;
}
