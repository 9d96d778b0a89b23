import { expect, it } from "vitest";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { oneHost } from "../../../../test/support/snapshot-builder.ts";
import { DeadManMonitor } from "../../src/status/health/dead-man-monitor.ts";
import { HealthMonitor } from "../../src/status/health/health-monitor.ts";
import { lostNameProblem } from "../../src/status/health/host-problems.ts";
import { hostContext, peer } from "../core/host-context.ts";

function monitored(leaseRemainingMs: number) {
  const context = hostContext("h1");
  const monitor = new HealthMonitor({
    ...context,
    ownership: { standing: () => ({ leaseRemainingMs }) },
    membership: { isRemoved: false },
    deadMan: new DeadManMonitor({ checkLiveness: () => ({ kind: "absent" }) } as never),
  } as never);
  return { context, monitor };
}

it("a lease that was granted before the first check is logged once", () => {
  const { context, monitor } = monitored(1);
  monitor.tick();
  monitor.tick();
  expect(context.logged).toMatchObject([{ code: "LEASE_HELD" }]);
});

it("two machines with one key raise one alarm with their addresses and a remedy, and a new alarm if they reappear", () => {
  const { context, monitor } = monitored(0);
  const cloned = peer("h2", { twins: ["192.0.2.2", "192.0.2.3"] });
  const alarms = [cloned, cloned, peer("h2"), cloned].map((status) => {
    context.peers[0] = status;
    monitor.tick();
    return context.logged.length;
  });
  expect(alarms).toEqual([1, 1, 1, 2]);
  expect(context.logged[0]).toMatchObject({ code: "HOST_CLONED", host: "h2" });
  expect(context.logged[0]?.text).toMatch(
    /192\.0\.2\.2 and 192\.0\.2\.3; 192\.0\.2\.3 connected later.*fleet join TOKEN/,
  );
});

it("a renamed host reports a remedy if a guest requires the class of its old name", () => {
  const problem = (hostClass: string, name: string) => {
    const promises = [{ ...guestPromise("db1"), hostClass, hostHolds: false }];
    return lostNameProblem("kvm-2", { ...oneHost().policy, classes: new Set([name]), promises });
  };
  expect(problem("kvm_1|kvm_2", "other")).toContain("`classes: [kvm_2]`");
  expect(problem("kvm_20", "other")).toBeUndefined();
  expect(problem("kvm_2.Sunday", "kvm_2")).toBeUndefined();
});
