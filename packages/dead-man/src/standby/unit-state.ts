import { execFile } from "node:child_process";

/** `unknown`: the unit is still stopping, which a restart does too, or systemd does not respond. */
export type UnitState = "wanted" | "stopped" | "unknown";

const timeoutMs = 5_000;

export function readUnitState(unit: string): Promise<UnitState> {
  return new Promise((resolve) => {
    execFile("systemctl", ["show", "-p", "ActiveState", "-p", "Job", unit], { timeout: timeoutMs }, (_, output) =>
      resolve(unitStateOf(output)),
    );
  });
}

/** In the middle of a restart the unit is inactive, but it still has a job. */
export function unitStateOf(properties: string): UnitState {
  if (/^ActiveState=(active|activating|reloading)$/m.test(properties)) return "wanted";
  if (!/^ActiveState=(inactive|failed)$/m.test(properties)) return "unknown";
  return /^Job=[1-9]/m.test(properties) ? "wanted" : "stopped";
}
