import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { defaultAgentConfig } from "@berth/runtime/config/agent-config";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { afterAll, expect, test, vi } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { PolicyService } from "../../src/converge/policy-service.ts";
import { HostHypervisors } from "../../src/guests/host-hypervisors.ts";
import { hostContext } from "../core/host-context.ts";
import { fleetPolicy } from "./fleet-policy.ts";

// Unit test files share their modules, and the mock reaches only those that are loaded after it.
const device = vi.hoisted(() => {
  vi.resetModules();
  return { isUp: false };
});
afterAll(() => void vi.resetModules());

vi.mock("../../../storage/src/block-device.ts", async (original) => ({
  ...(await original<object>()),
  readBlockDevice: () => (device.isUp ? { id: undefined, layers: ["/sys/devices/virtual/block/drbd400"] } : undefined),
}));

test("the finding about unknown storage ends once a DRBD device has come up", async () => {
  const directory = testDirectory();
  const disk = "<disk type='block'><source dev='/dev/drbd/by-res/db/0'/><target dev='vda'/></disk>";
  const spec = `<domain type='test'><name>db</name><memory>512000</memory><os><type>hvm</type></os><devices>${disk}</devices></domain>`;
  const policyPath = join(directory, "promises.cf");
  writeFileSync(
    policyPath,
    fleetPolicy([{ name: "db", type: "test", state: "running", resources: { env_spec: spec } }]),
  );
  const context = { ...hostContext(), config: { ...defaultConfig, stateDir: directory, policyPath } };
  const service = new PolicyService({
    ...context,
    agent: { ...defaultAgentConfig(directory), watchdog: "none" },
    eventLog: { write: () => {} },
    protocol: { handle: () => {} },
    hypervisors: new HostHypervisors(context),
    managed: { prepare: async () => {} },
    records: { get: () => undefined, guests: [] },
    startCheck: { recordToClaim: () => undefined, identified: (promise) => promise },
  });
  const findings = () => context.policy.inForce.diagnostics.map(({ message }) => message).join();
  await service.reload();
  expect(findings()).toContain("unknown storage");
  device.isUp = true;
  service.tick();
  await expect.poll(findings, { timeout: 15_000 }).not.toContain("unknown storage");
});
