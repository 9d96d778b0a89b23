import { grantMs } from "@berth/claims";
import type { EventLog } from "../core/events/event-log.ts";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import { fleetOutages } from "../status/incidents/incidents.ts";
import { alarmsMs, statusItem } from "../status/views/status-item.ts";
import type { FleetView } from "./digest.ts";

/** An incident that could not be delivered for this long is no longer sent. */
const historyMs = 24 * 3_600_000;
/** Together with D_A, this bridges the pauses within a failover. */
const quietMs = 10_000;

/** @param enabledMs when (wall clock) this host first had a receiver; earlier events are not news */
export function fleetView(snapshot: AgentSnapshot, eventLog: Pick<EventLog, "since">, enabledMs: number): FleetView {
  const { self, wallClockMs, members, claims } = snapshot;
  const { findings, maintenance, hosts } = statusItem(snapshot, eventLog.since(0, wallClockMs - alarmsMs));
  const sinceMs = Math.max(enabledMs, wallClockMs - historyMs);
  const disks = new Map(members.members.map(({ hostId, disk }) => [hostId, disk]));
  const isPlanned = maintenance !== undefined && maintenance.step !== "free" && maintenance.problem === undefined;
  return {
    self,
    findings,
    outages: fleetOutages(snapshot, eventLog.since(0, sinceMs), sinceMs),
    logOf: ({ by }) => `${by} ${disks.get(by)}`,
    isInMaintenance: isPlanned && hosts.every(({ name, state }) => state === "up" || name === maintenance.host),
    quietMs: grantMs(claims.config.profile) + quietMs,
    wallClockMs,
  };
}
