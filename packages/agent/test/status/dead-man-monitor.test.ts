import { expect, it } from "vitest";
import { DeadManMonitor } from "../../src/status/health/dead-man-monitor.ts";

function monitorOf(report: object) {
  const heartbeat = { ...report, libvirtUp: true, degraded: [] };
  const monitor = new DeadManMonitor({ checkLiveness: () => ({ kind: "alive", heartbeat }) } as never);
  return { event: monitor.poll({ now: () => ({ bootMs: 0 }) } as never), degraded: monitor.degraded() };
}

it("passes the host's guard to the protocol, and accepts any timeout", () => {
  expect(monitorOf({ watchdog: "fed", guard: 60_000, isArmed: true })).toMatchObject({
    event: { guard: 60_000, isArmed: true },
    degraded: [],
  });
});

it("calls protection weakened only where guests fail over without a device", () => {
  expect(monitorOf({ watchdog: "absent", guard: "unguarded" }).degraded).toEqual([]);
  expect(monitorOf({ watchdog: "absent" }).degraded).toEqual([expect.stringContaining("`watchdog: none`")]);
});
