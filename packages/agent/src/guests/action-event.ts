import type { Action, LogEvent } from "@berth/claims";
import type { ActionResult } from "./action-executor.ts";

const actionCodes: Readonly<Record<Action["kind"], readonly [code: string, done: string]>> = {
  "start-paused": ["GUEST_STARTED", "started, paused until its claim is confirmed"],
  resume: ["GUEST_RESUMED", "resumed"],
  suspend: ["GUEST_SUSPENDED", "suspended"],
  shutdown: ["GUEST_STOPPED", "shut down"],
  destroy: ["GUEST_DESTROYED", "destroyed"],
  "fence-disk": ["DISK_FENCED", "protected from late writes by its previous host"],
  move: ["GUEST_MOVED", "migrated live to another host"],
  "cancel-move": ["MOVE_CANCELLED", "no longer migrating"],
  "clear-autostart": ["AUTOSTART_CLEARED", "no longer autostarted by libvirt"],
};

/** The protocol logs failed actions itself. */
export function actionEvent(
  { kind, guest, why }: Action,
  { outcome, reason }: ActionResult,
  pending: Iterable<Action>,
): LogEvent | undefined {
  if (outcome !== "done" || kind === "fence-disk") return undefined;
  if (kind === "shutdown" && reason !== undefined)
    return {
      level: "info",
      code: "GUEST_ASKED",
      guest,
      text: `${guest} was asked to shut down, but is still running: ${why}`,
    };
  // A request to shut down also completes when the guest is destroyed, which must not look like a clean shutdown.
  if (kind === "shutdown" && [...pending].some((other) => other.kind === "destroy" && other.guest === guest))
    return undefined;
  const [code, done] = actionCodes[kind];
  return {
    level: "info",
    code,
    guest,
    text: `${guest} is ${done}: ${why}${reason === undefined ? "" : `; ${reason}`}`,
  };
}
