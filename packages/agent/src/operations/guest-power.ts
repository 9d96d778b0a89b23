import { setTimeout as delay } from "node:timers/promises";
import { type GuestId, type HostView, type LogEvent, stopCommandMs } from "@berth/claims";
import type { Hypervisor } from "@berth/drivers/hypervisor";
import { lastStopOrder, stopOutcome } from "@berth/fleet/membership/stops";
import type { RebootCommand } from "@berth/p2p/agent-notice";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";

export interface GuestPowerDependencies {
  readonly eventLog: { write(event: LogEvent): void };
  readonly ownership: { stops(guest: GuestId): Pick<HostView, "stops"> };
  readonly hypervisors: { of(guest: GuestId): Promise<Pick<Hypervisor, "reboot">> };
}

/** Must be shorter than the 3 s timeout of a remote command. */
const rebootResponseMs = 2_000;
const confirmPollMs = 20;

/** Resolves when the hypervisor has accepted the reboot, or after 2 s. A later failure is logged. @throws AgentError */
export async function rebootGuest(
  { eventLog, hypervisors }: GuestPowerDependencies,
  { guest, force }: RebootCommand,
): Promise<void> {
  const request = async () => {
    try {
      const hypervisor = await hypervisors.of(guest);
      if (hypervisor.reboot === undefined) throw new AgentError("OPERATION_INVALID", "its hypervisor has no reboot");
      await hypervisor.reboot(guest, force);
    } catch (cause) {
      const text = `${guest} was not rebooted: ${reasonOf(cause)}`;
      eventLog.write({ level: "warning", code: "ACT_FAILED", guest, text });
      throw new AgentError("OPERATION_FAILED", text, { cause });
    }
    const text = `${guest} was ${force ? "reset" : "asked to reboot"}`;
    eventLog.write({ level: "info", code: "GUEST_REBOOTED", guest, text });
  };
  await Promise.race([request(), delay(rebootResponseMs, undefined, { ref: false })]);
}

/** Resolves when a majority of the voters has persisted this host's latest stop order. @throws AgentError */
export async function awaitStopOrder({ ownership }: GuestPowerDependencies, guest: GuestId): Promise<void> {
  const issued = lastStopOrder(ownership.stops(guest), guest);
  for (
    const endMs = performance.now() + stopCommandMs;
    issued && performance.now() < endMs;
    await delay(confirmPollMs)
  ) {
    const known = ownership.stops(guest);
    const outcome = stopOutcome(known, issued);
    if (outcome === "confirmed") return;
    if (outcome === "replaced")
      throw new AgentError(
        "OPERATION_FAILED",
        `a later command of ${lastStopOrder(known, guest)?.by} about ${guest} has replaced this one`,
        {
          remedy: "check `berth get guests`, and repeat the command if it is still wanted",
        },
      );
  }
  throw new AgentError(
    "AGENT_UNREACHABLE",
    `no quorum has confirmed the command about ${guest} within ${stopCommandMs / 1_000} s: it may still take effect`,
    { remedy: "check `berth status`; repeating it is safe" },
  );
}
