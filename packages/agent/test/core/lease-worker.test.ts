import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { expect, test } from "vitest";
import { LeaseWorker } from "../../src/core/lease/lease-worker.ts";
import { LeaseChannelMonitor } from "../../src/status/health/lease-channel-monitor.ts";

test("reports a crash of the lease thread, after which the protocol loop can still call the worker", async () => {
  const signer = generateKeyPairSync("ed25519").privateKey;
  const leaseWorker = new LeaseWorker({ fleet: "lab", self: "h1", signer }, "/nonexistent/lease");
  const logged: unknown[] = [];
  const monitor = new LeaseChannelMonitor({
    leaseWorker,
    eventLog: { write: (note: unknown) => logged.push(note) },
  } as unknown as ConstructorParameters<typeof LeaseChannelMonitor>[0]);
  const failed = once(leaseWorker, "failed");
  // Settings without addresses make the thread throw.
  leaseWorker.configure({} as Parameters<LeaseWorker["configure"]>[0]);
  await failed;
  expect(logged).toMatchObject([{ code: "LEASE_THREAD_ENDED" }]);
  expect(monitor.state.problems).toEqual([expect.stringContaining("restart the agent")]);
  leaseWorker.send({ kind: "revoke" });
  expect(leaseWorker.takeReports()).toEqual([]);
  await leaseWorker.stop();
});
