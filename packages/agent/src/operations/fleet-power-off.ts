import { powerOffDelayMs } from "@berth/claims";
import { reasonOf } from "@berth/runtime/agent-error";
import { runTool } from "@berth/storage";
import type { HostContext } from "../core/host-context.ts";
import type { Service } from "../core/service.ts";

type Dependencies = Pick<HostContext, "config" | "agent" | "ownership" | "eventLog">;

/** Powers this host off at the end of `berth fleet shutdown --poweroff`, wherever that was entered. */
export class FleetPowerOff implements Service {
  readonly #deps: Dependencies;
  /** When the host may power off; infinity once that has been requested. */
  #dueMs: number | undefined;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  tick(): void {
    const { config, agent, ownership, eventLog } = this.#deps;
    // The machine of an embedded host is not its own.
    if (config.embedded || !agent.fleetPoweroff || !agent.remoteOrders) return;
    const { shutdown } = ownership.standing();
    if (shutdown?.fleet?.powersOff !== true) {
      this.#dueMs = undefined;
      return;
    }
    this.#dueMs ??= performance.now() + powerOffDelayMs;
    if (!shutdown.isComplete || shutdown.isPoweringOff || performance.now() < this.#dueMs) return;
    this.#dueMs = Number.POSITIVE_INFINITY;
    eventLog.write({ level: "info", code: "POWER_OFF", text: "the fleet is shut down: powering this host off" });
    runTool(["systemctl", "poweroff", "--ignore-inhibitors"]).catch((error: unknown) =>
      eventLog.write({ level: "warning", code: "POWER_OFF", text: `this host stays on: ${reasonOf(error)}` }),
    );
  }
}
