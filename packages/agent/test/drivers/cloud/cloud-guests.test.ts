import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { CloudHypervisor } from "@berth/drivers/ec2/cloud-hypervisor";
import { openCloudClient } from "@berth/drivers/ec2/open-cloud";
import { type BerthConfig, defaultConfig } from "@berth/runtime/config/berth-config";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { testDirectory } from "../../../../../test/support/test-directory.ts";
import { BerthHost } from "../../../src/converge/converge.ts";
import type { PassReport } from "../../../src/converge/pass-report.ts";
import { fleetPolicy, type GuestLine } from "../../policy/fleet-policy.ts";
import type { AccountTiming } from "./cloud-account.ts";
import { type CloudStandin, startCloud } from "./cloud-standin.ts";

const image = "ami-01234560";
const sized = { env_baseline: image, env_cpus: "2", env_memory: "2097152" };

let cloud: CloudStandin;
let directory: string;
beforeEach(async () => {
  directory = testDirectory();
  cloud = await startCloud();
});
afterEach(() => cloud.close());

const web1 = (state: string, resources: GuestLine["resources"] = sized, more: Partial<GuestLine> = {}): GuestLine => ({
  name: "web1",
  type: "ec2",
  state,
  ...(resources === undefined ? {} : { resources }),
  ...more,
});

/** Runs one convergence run on a new host object, without in-memory state from earlier runs. */
async function pass(line: GuestLine, dryRun = false, differences: Partial<BerthConfig> = {}): Promise<PassReport> {
  const file = join(directory, "policy.cf");
  writeFileSync(file, fleetPolicy([line]));
  const config = { ...defaultConfig, stateDir: directory, uris: { ec2: cloud.endpoint }, ...differences };
  const openHypervisor = async (uri: string, { clouds }: BerthConfig) => {
    const settings = clouds.ec2 ?? {};
    const client = await openCloudClient("ec2", uri, settings);
    return new CloudHypervisor({ client }, { uri, seed: config.identitySeed, settings, pollMs: 5 });
  };
  await using host = new BerthHost({ config, openHypervisor });
  return host.converge({ files: [file], ignoreLocks: true, dryRun });
}

const outcomes = ({ promises }: PassReport) => promises.map(({ outcome }) => outcome);
const reasons = ({ promises }: PassReport) =>
  promises.flatMap(({ steps }) => steps.map(({ step }) => step.reason)).join("\n");
const changes = () => cloud.calls.filter(({ action, done }) => done && !action.startsWith("Describe")).length;
const states = () => cloud.account.named("web1").map(({ state }) => state);

async function slowCloud(timing: Partial<AccountTiming>): Promise<void> {
  await cloud.close();
  cloud = await startCloud(timing);
}

describe("a cloud guest", () => {
  test("appears in a dry run with its type and a cost warning, and nothing is changed", async () => {
    const planText = reasons(await pass(web1("create"), true));
    expect(planText).toMatch(
      /an instance of type t3\.small for 2 CPUs and 2048 MiB from ami-01234560 in subnet-0000000a/,
    );
    expect(planText).toMatch(/costs money while it runs, and its volumes until they are deleted/);
    expect(changes()).toBe(0);
  });

  test("is launched with its promise's size, disk, address and network, and with configured defaults for the rest", async () => {
    const more = { interface: { env_addresses: '{ "10.0.0.77" }', env_network: "web" } };
    const clouds = { ec2: { key: "ops", subnet: "data" } };
    await pass(web1("create", { ...sized, env_disk: "20480" }, more), false, { clouds });
    expect(cloud.account.named("web1")).toMatchObject([
      { type: "t3.small", image, address: "10.0.0.77", subnet: "subnet-0000000b", key: "ops", rootGib: 20 },
    ]);
  });

  test.each(["lost", "throttled"] as const)("is launched once if the first response is %s", async (fate) => {
    cloud.fates.set("RunInstances", [fate]);
    expect(outcomes(await pass(web1("create")))).toEqual(["repaired"]);
    expect(states()).toEqual(["running"]);
  });

  test("is launched once by hosts that cannot see each other's instance yet, even after a policy change", async () => {
    await slowCloud({ lateMs: 300 });
    await Promise.all([pass(web1("create")), pass(web1("create"))]);
    const bigger = await pass(web1("create", { ...sized, env_cpus: "4" }));
    expect(bigger.promises[0]?.pending).toMatchObject([{ what: expect.stringContaining("4 CPUs") }]);
    expect(cloud.account.instances.size).toBe(1);
  });

  test("is launched again if someone has terminated it", async () => {
    await pass(web1("create"));
    for (const instance of cloud.account.instances.values()) instance.state = "terminated";
    await pass(web1("create"));
    expect([...cloud.account.instances.values()].map(({ state }) => state)).toEqual(["terminated", "running"]);
  });

  test("keeps its disk when it is deleted, and the report names the disk", async () => {
    await pass(web1("create"));
    const [disk] = [...(cloud.account.named("web1")[0]?.disks.values() ?? [])];
    if (disk !== undefined) disk.deleted = true;
    expect(reasons(await pass(web1("delete")))).toContain(`${disk?.volume} stay, and cost money until you delete them`);
    expect(states()).toEqual([]);
    expect(disk?.deleted).toBe(false);
    expect(outcomes(await pass(web1("delete")))).toEqual(["kept"]);
  });

  test("hibernates if its instance supports that, and otherwise the plan warns that its memory is lost", async () => {
    await pass(web1("create"));
    expect(reasons(await pass(web1("suspended")))).toContain("stopped, not hibernated: its memory is lost");
    await pass(web1("delete"));
    const spec = ` {"ImageId": "${image}", "InstanceType": "t3.small", "HibernationOptions": {"Configured": true}}`;
    await pass(web1("create", { env_spec: spec }));
    expect(reasons(await pass(web1("suspended", { env_spec: spec })))).toContain("it hibernates");
    expect(cloud.account.named("web1")).toMatchObject([{ state: "stopped", stopped: "hibernated" }]);
    await pass(web1("create", { env_spec: spec }));
    expect(states()).toEqual(["running"]);
  });

  test("is resized when it is stopped, and the change is pending until then", async () => {
    await pass(web1("create"));
    const bigger = { ...sized, env_cpus: "8" };
    const waits = await pass(web1("create", bigger));
    expect(waits.promises[0]?.pending).toMatchObject([{ tag: "next boot", why: expect.stringContaining("stopped") }]);
    await pass(web1("down", bigger));
    await pass(web1("create", bigger));
    expect(cloud.account.named("web1")).toMatchObject([{ type: "m5.2xlarge", state: "running" }]);
    expect((await pass(web1("create", bigger))).promises).toMatchObject([{ outcome: "kept", pending: [] }]);
  });

  test("has its user data masked in the report", async () => {
    const env_spec = ` {"ImageId": "${image}", "InstanceType": "t3.small", "UserData": "#!/bin/sh # sesame"}`;
    const report = await pass(web1("create", { env_spec }));
    expect(outcomes(report)).toEqual(["repaired"]);
    expect(JSON.stringify(report)).toContain("***");
    expect(JSON.stringify(report)).not.toContain(Buffer.from("#!/bin/sh # sesame").toString("base64"));
  });

  test("is left alone if its class is undefined here, or if it has two instances", async () => {
    await pass(web1("create"));
    const before = changes();
    for (const state of ["create", "down", "delete"]) await pass(web1(state, sized, { host: "other_host" }));
    const [one] = cloud.account.instances.values();
    if (one !== undefined) cloud.account.instances.set("i-00000002", { ...one, id: "i-00000002" });
    const report = await pass(web1("delete"));
    expect(report.promises[0]).toMatchObject({ outcome: "failed", reason: expect.stringContaining("i-00000002") });
    expect(changes()).toBe(before);
  });

  test("is not touched if it belongs to another fleet", async () => {
    await pass(web1("create"), false, { identitySeed: "other" });
    await pass(web1("delete"));
    expect(states()).toEqual(["running"]);
  });
});

describe("an invalid cloud promise", () => {
  test.each([
    ["<domain type='kvm'/>", "this is libvirt XML"],
    [' {"ImageId": "ami-01234560",\n "InstanceTyp": "t3.small"}', "InstanceTyp"],
    [' {"ImageId": "ami-01234560",\n "MaxCount": 2}', "set by Berth"],
    [' {"ImageId": "ami-01234560",\n "SubnetId" "x"}', "cannot be read"],
  ])("is reported with its line if the error is in env_spec: %j", async (env_spec, message) => {
    const { diagnostics, promises } = await pass(web1("create", { env_spec }), true);
    const line = env_spec.includes("\n") ? 16 : 15;
    expect(diagnostics).toMatchObject([
      { severity: "error", message: expect.stringContaining(message), position: { line } },
    ]);
    expect(promises).toMatchObject([{ outcome: "failed" }]);
  });

  test.each([
    [{ env_baseline: "ami-0123456f", env_cpus: "1" }, "there is no image"],
    [{ env_baseline: image, env_cpus: "1000" }, "names no type"],
    [{ env_cpus: "1" }, "does not define it"],
  ])("fails with the reason if its resources cannot be launched: %j", async (resources, message) => {
    const report = await pass(web1("create", resources));
    expect(report.promises).toMatchObject([{ outcome: "failed", reason: expect.stringContaining(message) }]);
    expect(changes()).toBe(0);
  });
});

test("a Eucalyptus guest is launched, stopped and deleted at the configured address", async () => {
  const file = join(directory, "policy.cf");
  await using host = new BerthHost({
    config: { ...defaultConfig, stateDir: directory, uris: { eucalyptus: cloud.endpoint } },
  });
  for (const [state, reached] of Object.entries({ create: ["running"], down: ["stopped"], delete: [] })) {
    writeFileSync(file, fleetPolicy([web1(state, sized, { type: "eucalyptus" })]));
    expect(outcomes(await host.converge({ files: [file], ignoreLocks: true }))).toEqual(["repaired"]);
    expect(states().filter((one) => one !== "terminated")).toEqual(reached);
  }
});

test("a missing region or address is an error before any API call", async () => {
  delete process.env.AWS_REGION;
  const noRegion = await pass(web1("create"));
  expect(noRegion.promises[0]?.failure).toMatchObject({
    code: "CONFIG_INVALID",
    remedy: expect.stringContaining("clouds.ec2.region"),
  });
  const noAddress = await pass(web1("create", sized, { type: "eucalyptus" }));
  expect(noAddress.promises[0]?.failure?.remedy).toContain("uris.eucalyptus");
  expect(cloud.calls).toEqual([]);
});
