import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { openCloudClient } from "@berth/drivers/ec2/open-cloud";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { testDirectory } from "../../../../../test/support/test-directory.ts";
import { BerthHost } from "../../../src/converge/converge.ts";
import { fleetPolicy } from "../../policy/fleet-policy.ts";
import { describeHypervisorContract } from "../hypervisor-contract.ts";
import { type Moto, motoHost, startMoto } from "./moto-host.ts";

let moto: Moto;
beforeAll(async () => {
  moto = await startMoto();
}, 300_000);
afterAll(() => moto?.close());

describeHypervisorContract("instances in moto", () => motoHost(moto), { guestsPowerOff: true, inCloud: true });

test("a promise with only an image and a size reaches each state in one run, and is kept in the next", async () => {
  const stateDir = testDirectory();
  const client = await openCloudClient("ec2", moto.endpoint, {});
  onTestFinished(() => {
    client.close();
  });
  await using host = new BerthHost({ config: { ...defaultConfig, stateDir, uris: { ec2: moto.endpoint } } });
  const files = [join(stateDir, "policy.cf")] as const;
  const resources = { env_baseline: moto.image, env_cpus: "2", env_memory: "4194304" };
  const reached = {
    create: "running",
    suspended: "stopped",
    running: "running",
    down: "stopped",
    delete: "terminated",
  };
  for (const [state, Name] of Object.entries(reached)) {
    writeFileSync(files[0], fleetPolicy([{ name: "web1", type: "ec2", state, resources }]));
    for (const outcome of ["repaired", "kept"]) {
      expect((await host.converge({ files, ignoreLocks: true })).promises).toMatchObject([{ outcome, pending: [] }]);
    }
    expect(await client.instances({ "tag:Name": ["web1"] })).toMatchObject([
      { State: { Name }, InstanceType: expect.stringMatching(/^t\d.*\.medium$/) },
    ]);
  }
});
