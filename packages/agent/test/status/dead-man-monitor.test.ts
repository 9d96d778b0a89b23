import { expect, it } from "vitest";
import { DeadManMonitor } from "../../src/status/health/dead-man-monitor.ts";

it.each([
  [5_000, 5_000, /^$/],
  [10_000, 10_000, /^$/],
  [10_000, 5_000, /: run `\S+watchdog\.sh install && systemctl restart berth-dead-man` on the host$/],
  [5_000, 0, /: run `berth fleet profile lan-watchdog`$/],
  [10_000, 0, /watchdog\.sh install.*, and then `berth fleet profile lan-watchdog`$/],
])(
  "a reset after %i ms with an allowance of %i ms gets the commands it needs",
  (watchdogTimeoutMs, allowedMs, text) => {
    const heartbeat = { watchdog: "fed", watchdogTimeoutMs, libvirtUp: true, degraded: [] };
    const monitor = new DeadManMonitor({ checkLiveness: () => ({ kind: "alive", heartbeat }) } as never);
    monitor.poll({ now: () => ({ bootMs: 0 }) } as never);
    expect(monitor.degraded(allowedMs).join()).toMatch(text);
  },
);
