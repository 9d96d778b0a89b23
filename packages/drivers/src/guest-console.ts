import type { Duplex } from "node:stream";
import { AgentError } from "@berth/runtime/agent-error";

export interface ConsoleRequest {
  readonly guest: string;
  readonly device: "serial" | "vnc";
  /** Disconnects any other client of the serial console. */
  readonly force: boolean;
}

/**
 * Attaches to a guest's console. The stream ends when the guest stops running on this host; destroying the stream
 * detaches.
 * @throws AgentError REFUSED if the console is in use; OPERATION_INVALID if the guest is off or lacks the device
 */
export type ConsoleOpener = (uri: string, request: ConsoleRequest, stateDir: string) => Promise<Duplex>;

export function consoleInUse(guest: string, by: string): AgentError {
  return new AgentError("REFUSED", `the console of ${guest} is in use by ${by}`, {
    remedy: "take it over with --force",
  });
}

export function notRunning(guest: string): AgentError {
  return new AgentError("OPERATION_INVALID", `${guest} is not running`, { remedy: "`berth explain` shows why" });
}

export function missingDevice({ guest, device }: ConsoleRequest): AgentError {
  const [what, element] =
    device === "serial"
      ? ["serial console on a pty", "<serial type='pty'/>"]
      : ["VNC display that listens", "<graphics type='vnc'><listen type='socket'/></graphics>"];
  return new AgentError("OPERATION_INVALID", `${guest} has no ${what}`, {
    remedy: `add ${element} to the devices in its definition, then stop and start it`,
  });
}
