import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { CloudHypervisor } from "@berth/drivers/ec2/cloud-hypervisor";
import { openCloudClient } from "@berth/drivers/ec2/open-cloud";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { stepOf } from "../../../../../test/support/drivers/contract-host.ts";
import { testDirectory } from "../../../../../test/support/test-directory.ts";
import { BerthHost } from "../../../src/converge/converge.ts";
import { fleetPolicy } from "../../policy/fleet-policy.ts";
import { type AccountInstance, Refusal } from "./cloud-account.ts";
import { uefiImage } from "./cloud-catalog.ts";
import { type CloudStandin, startCloud } from "./cloud-standin.ts";

const image = "ami-01234560";
const paceMs = 20;
const sized = (cpus: number, mib: number, id = image) => ({
  env_baseline: id,
  env_cpus: `${cpus}`,
  env_memory: `${mib * 1024}`,
});
const spec = (request: object) => ({
  env_spec: ` ${JSON.stringify({ ImageId: image, InstanceType: "t3.small", ...request })}`,
});

let cloud: CloudStandin;
let stateDir: string;
let lagMs: number;
beforeEach(async () => {
  stateDir = testDirectory();
  cloud = await startCloud({ forceStopMs: 600_000 });
  lagMs = 600_000;
});
afterEach(() => cloud.close());

async function openHypervisor(): Promise<CloudHypervisor> {
  const client = await openCloudClient("ec2", cloud.endpoint, {}, { paceMs });
  onTestFinished(() => client.close());
  const tokenDirectory = join(stateDir, "tokens");
  return new CloudHypervisor(
    { client },
    { uri: cloud.endpoint, seed: "", settings: {}, pollMs: 5, lagMs, tokenDirectory },
  );
}

async function promise(state: string, resources: Record<string, string> = sized(2, 2048)) {
  const file = join(stateDir, "policy.cf");
  writeFileSync(file, fleetPolicy([{ name: "web1", type: "ec2", state, resources }]));
  const config = { ...defaultConfig, stateDir, uris: { ec2: cloud.endpoint } };
  await using host = new BerthHost({ config, openHypervisor });
  return (await host.converge({ files: [file], ignoreLocks: true })).promises[0];
}

const states = () => [...cloud.account.instances.values()].map(({ state }) => state);
const refuse = (action: string, code: string, times = 1) =>
  cloud.fates.set(action, Array(times).fill(new Refusal(code, "no")));
const failed = (text: string) => ({ outcome: "failed", reason: expect.stringContaining(text) });
function instance(): AccountInstance {
  const last = [...cloud.account.instances.values()].at(-1);
  if (last === undefined) throw new Error("no instance was launched");
  return last;
}

describe("a launch", () => {
  test.each([
    ["a general-purpose type", sized(2, 4096), { type: "t3.medium" }],
    ["an old type for a BIOS image", sized(1, 1024), { type: "t2.micro" }],
    ["a type that boots a UEFI image", sized(1, 1024, uefiImage), { type: "t3.micro" }],
    ["the image's disk size", sized(1, 1024), { rootGib: 12 }],
    ["a zone that offers the type", spec({ InstanceType: "m5.4xlarge" }), { subnet: "subnet-0000000b" }],
    ["the stated zone's subnet", spec({ Placement: { AvailabilityZone: "test-1b" } }), { subnet: "subnet-0000000b" }],
    [
      "a zone instead of a subnet with group names",
      spec({ SecurityGroups: ["web"] }),
      { request: { Placement: { AvailabilityZone: "test-1a" } } },
    ],
    [
      "user data in base64",
      spec({ UserData: "<script>dir</script>" }),
      { request: { UserData: btoa("<script>dir</script>") } },
    ],
    ["base64 unchanged", spec({ UserData: btoa("echo hello") }), { request: { UserData: btoa("echo hello") } }],
  ])("gets %s", async (_title, resources, expected) => {
    expect(await promise("create", resources)).toMatchObject({ outcome: "repaired" });
    expect(instance()).toMatchObject(expected);
  });

  test.each([
    [{ InstanceType: "m5.xlarge", SubnetId: "subnet-0000000b" }, "not offered in test-1b"],
    [{ Placement: { AvailabilityZone: "test-1c" } }, "no default subnet is in the zone test-1c"],
    [{ SubnetId: "web", Placement: { AvailabilityZone: "test-1a" } }, "the subnet web is not in the zone"],
  ])("is not attempted if it cannot succeed: %j", async (request, text) => {
    expect(await promise("create", spec(request))).toMatchObject(failed(text));
    expect(states()).toEqual([]);
  });

  test("does not replace an instance that is still shutting down", async () => {
    await promise("create");
    const first = Object.assign(instance(), { shownState: "shutting-down" });
    lagMs = 50;
    expect(await promise("create")).toMatchObject(failed(`${first.id} is still shutting down`));
    expect(states()).toEqual(["running"]);
    Object.assign(first, { state: "terminated", shownState: undefined });
    expect(await promise("create")).toMatchObject({ outcome: "repaired" });
  });

  test("works without the permission to list offerings", async () => {
    refuse("DescribeInstanceTypeOfferings", "UnauthorizedOperation", 100);
    expect(await promise("create")).toMatchObject({ outcome: "repaired" });
  });

  test("is retried beyond the SDK's attempts while it is throttled", async () => {
    refuse("RunInstances", "RequestResourceCountExceeded", 6);
    expect(await promise("create")).toMatchObject({ outcome: "repaired" });
    expect(states()).toEqual(["running"]);
  });

  test("is paced once launches were throttled", async () => {
    const client = await openCloudClient("ec2", cloud.endpoint, {}, { paceMs: 100 });
    onTestFinished(() => client.close());
    const launch = () => client.run({ ImageId: image, InstanceType: "t3.small", MinCount: 1, MaxCount: 1 }, () => {});
    refuse("RunInstances", "RequestResourceCountExceeded");
    await launch();
    const beganMs = performance.now();
    await Promise.all([launch(), launch(), launch(), launch()]);
    expect((cloud.calls.at(-1)?.atMs ?? 0) - beganMs).toBeGreaterThan(290);
  });

  test("is followed by changes that are retried until EC2 knows the instance", async () => {
    refuse("CreateTags", "InvalidInstanceID.NotFound", 2);
    expect(await promise("suspended")).toMatchObject({ outcome: "repaired" });
  });
});

describe("a client token that was used with other parameters", () => {
  test("is skipped immediately if this host terminated its instance", async () => {
    await promise("create");
    await promise("delete");
    instance().unlisted = true;
    await promise("create", sized(2, 4096));
    expect(states()).toEqual(["terminated", "running"]);
  });

  test("is skipped once EC2's lists must have caught up, if someone else terminated its instance", async () => {
    await promise("create");
    Object.assign(instance(), { state: "terminated", unlisted: true });
    lagMs = 50;
    await promise("create", sized(2, 4096));
    expect(states()).toEqual(["terminated", "running"]);
  });

  test("is not skipped while its instance may be too new to be listed", async () => {
    await promise("create");
    const first = Object.assign(instance(), { unlisted: true });
    const before = cloud.calls.length;
    const second = promise("create", sized(2, 4096));
    await expect
      .poll(() => cloud.calls.slice(before).filter(({ action }) => action === "DescribeInstances").length)
      .toBeGreaterThan(10);
    Object.assign(first, { unlisted: false });
    expect(await second).toMatchObject({ outcome: "repaired" });
    expect(states()).toEqual(["running"]);
  });
});

describe("a launch in another zone, where the client token does not apply,", () => {
  const [here, there] = [spec({ SubnetId: "data" }), spec({ SubnetId: "web" })];
  const listings = () => cloud.calls.filter(({ action }) => action === "DescribeInstances").length;

  /** Converges while the newest instance is unlisted, until the run has ended or has polled for it many times. */
  async function whileUnlisted(resources: Record<string, string>) {
    const newest = Object.assign(instance(), { unlisted: true });
    const enough = listings() + 10;
    let hasEnded = false;
    const pass = promise("create", resources).finally(() => {
      hasEnded = true;
    });
    await expect.poll(() => hasEnded || listings() > enough, { timeout: 20_000 }).toBe(true);
    newest.unlisted = false;
    return pass;
  }

  test.each([
    ["subnet", there],
    ["zone", spec({ Placement: { AvailabilityZone: "test-1b" } })],
    ["type that only another zone offers", spec({ InstanceType: "m5.4xlarge" })],
  ])("waits for the first instance after a change of %s", async (_what, changed) => {
    await promise("create", here);
    expect(await whileUnlisted(changed)).toMatchObject({ outcome: "repaired" });
    expect(states()).toEqual(["running"]);
  });

  test("waits if the first response was lost, whatever the retry returned", async () => {
    cloud.fates.set("RunInstances", ["lost", new Refusal("UnauthorizedOperation", "no")]);
    expect(await promise("create", here)).toMatchObject({ outcome: "failed" });
    await whileUnlisted(there);
    expect(states()).toEqual(["running"]);
  });

  test("is not repeated because the token's instance in the first zone is gone", async () => {
    for (const state of ["create", "delete"]) await promise(state, here);
    await promise("create", there);
    await whileUnlisted(spec({ SubnetId: "web", InstanceType: "t3.medium" }));
    expect(states()).toEqual(["terminated", "running"]);
  });

  test.each(["InvalidParameterValue", "InsufficientInstanceCapacity"])("starts immediately after %s", async (code) => {
    refuse("RunInstances", code);
    expect(await promise("create", here)).toMatchObject({ outcome: "failed" });
    expect(await promise("create", there)).toMatchObject({ outcome: "repaired" });
  });

  test("starts immediately after a rejection that followed an already used client token", async () => {
    cloud.fates.set("RunInstances", [
      new Refusal("IdempotentInstanceTerminated", "no"),
      new Refusal("InvalidParameterValue", "no"),
    ]);
    expect(await promise("create", here)).toMatchObject({ outcome: "failed" });
    expect(await promise("create", there)).toMatchObject({ outcome: "repaired" });
  });

  test("starts immediately if the first instance is listed as terminated", async () => {
    await promise("create", here);
    instance().state = "terminated";
    await promise("create", there);
    expect(states()).toEqual(["terminated", "running"]);
  });

  test("is refused if it cannot be recorded", async () => {
    writeFileSync(join(stateDir, "tokens"), "");
    expect(await promise("create", here)).toMatchObject(failed("cannot be recorded"));
    expect(states()).toEqual([]);
  });
});

describe("an existing instance", () => {
  test("is resized to a type that its zone offers", async () => {
    await promise("create", sized(16, 65_536));
    await promise("down", sized(16, 65_536));
    await promise("create", sized(4, 16_384));
    expect(instance()).toMatchObject({ subnet: "subnet-0000000b", type: "m5.2xlarge" });
  });

  test("is resized although its image was deregistered", async () => {
    await promise("create");
    await promise("down");
    cloud.account.withdrawnImages.add(image);
    await promise("create", sized(2, 4096));
    expect(instance()).toMatchObject({ type: "t3.medium", state: "running" });
  });

  test.each([
    [{ SecurityGroupIds: ["sg-2"] }, 'SecurityGroupIds: ["sg-2"] wanted, ["sg-1"] now'],
    [{ UserData: "# secret" }, "UserData: changed in policy since the launch"],
    [{ DisableApiTermination: true }, "DisableApiTermination: changed in policy since the launch"],
    [{ SubnetId: "web" }, "SubnetId: changed in policy since the launch"],
    [
      { TagSpecifications: [{ ResourceType: "instance", Tags: [{ Key: "team", Value: "b" }] }] },
      "tag team: b wanted, none now",
    ],
  ])("has a pending change for %j", async (change, what) => {
    const first = { SecurityGroupIds: ["sg-1"], UserData: "# first", SubnetId: "data" };
    await promise("create", spec(first));
    expect((await promise("create", spec(first)))?.pending).toEqual([]);
    expect((await promise("create", spec({ ...first, ...change })))?.pending).toMatchObject([{ what }]);
  });

  test("on the Spot market is terminated without a stop, and its request is canceled", async () => {
    const spot = spec({ InstanceMarketOptions: { MarketType: "spot" } });
    await promise("create", spot);
    expect(await promise("down", spot)).toMatchObject({ outcome: "failed" });
    expect(await promise("delete", spot)).toMatchObject({ outcome: "repaired" });
    expect(states()).toEqual(["terminated"]);
    expect(cloud.account.cancelledSpotRequests).toEqual([`sir-${instance().id}`]);
  });

  test.each(["DisableApiStop", "DisableApiTermination"])(
    "with %s is not deleted, and the report names the protection",
    async (key) => {
      await promise("create", spec({ [key]: true }));
      const report = await promise("delete", spec({ [key]: true }));
      expect(report).toMatchObject({ outcome: "failed", failure: { remedy: expect.stringContaining("protection") } });
      expect(instance().state).not.toBe("terminated");
    },
  );

  test("in an unrecognized state is neither launched again nor deleted", async () => {
    await promise("create");
    instance().shownState = "rebalancing";
    for (const state of ["create", "delete"]) expect(await promise(state)).toMatchObject(failed("rebalancing"));
    expect(states()).toEqual(["running"]);
  });

  test("is not mistaken for absent when a proxy responds instead of EC2", async () => {
    await promise("create");
    cloud.fates.set("DescribeInstances", Array(10).fill("garbled"));
    expect(await promise("delete")).toMatchObject(failed("without a list of instances"));
  });

  test("that ignores a shutdown is forced off after the timeout, unless askOnly is set", async () => {
    await promise("create");
    instance().tags.set("deaf", "yes");
    const hypervisor = await openHypervisor();
    const step = { kind: "shutdown-domain", domain: "web1", timeoutMs: 30 } as const;
    await expect(hypervisor.perform(stepOf({ ...step, askOnly: true }))).rejects.toMatchObject({ code: "ABORTED" });
    expect(instance().stopped).toBe("asked");
    await hypervisor.perform(stepOf(step));
    expect(instance()).toMatchObject({ state: "stopped", stopped: "forced" });
  });
});

test.each(["launch", "start"])(
  "a %s that fails in the cloud is reported immediately, with the cloud's reason",
  async (kind) => {
    if (kind === "start") for (const state of ["create", "down"]) await promise(state);
    cloud.account.startFailure = "Server.InsufficientInstanceCapacity";
    expect(await promise("create")).toMatchObject(failed("Server.InsufficientInstanceCapacity"));
  },
);

test.each(["AuthFailure", "ExpiredToken"])("the credentials file is read again after %s", async (code) => {
  delete process.env.AWS_ACCESS_KEY_ID;
  delete process.env.AWS_SECRET_ACCESS_KEY;
  const writeKey = (id: string) =>
    writeFileSync(
      process.env.AWS_SHARED_CREDENTIALS_FILE ?? "",
      `[default]\naws_access_key_id=${id}\naws_secret_access_key=test\n`,
    );
  writeKey("AKIDOLD");
  const hypervisor = await openHypervisor();
  await hypervisor.observe();
  cloud.refusedKeys.set("AKIDOLD", code);
  await expect(hypervisor.observe()).rejects.toMatchObject({ code: "HYPERVISOR_UNREACHABLE" });
  writeKey("AKIDNEW");
  expect(await hypervisor.observe()).toMatchObject({ domains: [] });
});
