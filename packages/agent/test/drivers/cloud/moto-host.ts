/** moto, the AWS emulator, runs in a network namespace with only loopback and is reached through a unix socket. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { DescribeImagesCommand, EC2Client, RunInstancesCommand, TerminateInstancesCommand } from "@aws-sdk/client-ec2";
import { CloudHypervisor } from "@berth/drivers/ec2/cloud-hypervisor";
import { openCloudClient } from "@berth/drivers/ec2/open-cloud";
import type { InstanceRequest } from "@berth/planner";
import { vi } from "vitest";
import type { ContractHost } from "../../../../../test/support/drivers/contract-host.ts";
import { inLoopbackNamespace } from "../../../../../test/support/loopback-namespace.ts";
import { motoServer } from "../../../../../test/support/moto.ts";
import { cloudLimits } from "./cloud-host.ts";
import { confineSdk } from "./cloud-standin.ts";

export interface Moto {
  readonly endpoint: string;
  /** One of moto's x86 images. */
  readonly image: string;
  close(): Promise<void>;
}

export async function startMoto(): Promise<Moto> {
  const directory = mkdtempSync(join(tmpdir(), "berth-moto-"));
  const socket = join(directory, "api");
  const relay = createServer((client) => pipeline(client, connect(socket), client, () => {})).listen(0, "127.0.0.1");
  await once(relay, "listening");
  const endpoint = `http://127.0.0.1:${(relay.address() as AddressInfo).port}/`;
  const command = inLoopbackNamespace([motoServer(), "-H", `unix://${socket}`]);
  // This changes HOME, so moto is located first.
  const restoreEnvironment = confineSdk(endpoint, "us-east-1");
  const server = spawn("setpriv", ["--pdeathsig=KILL", ...command], { stdio: "ignore" });
  const ended = once(server, "exit");
  const close = async () => {
    server.kill("SIGKILL");
    await ended;
    relay.close();
    restoreEnvironment();
    rmSync(directory, { recursive: true, force: true });
  };
  try {
    await vi.waitUntil(() => existsSync(socket) || server.exitCode !== null, { timeout: 100_000 });
    if (server.exitCode !== null) throw new Error(`moto ended with status ${server.exitCode}: ${command.join(" ")}`);
    const Filters = [{ Name: "architecture", Values: ["x86_64"] }];
    const { Images = [] } = await withSdk((sdk) => sdk.send(new DescribeImagesCommand({ Filters })));
    return { endpoint, image: Images.find(({ RootDeviceType }) => RootDeviceType === "ebs")?.ImageId ?? "", close };
  } catch (error) {
    await close();
    throw error;
  }
}

async function withSdk<Result>(work: (sdk: EC2Client) => Promise<Result>): Promise<Result> {
  const sdk = new EC2Client();
  return work(sdk).finally(() => sdk.destroy());
}

export async function motoHost({ endpoint, image }: Moto): Promise<ContractHost> {
  const drafts = new Map<string, InstanceRequest>();
  const request = { ImageId: image, InstanceType: "t3.micro" } as const;
  const other = await openCloudClient("ec2", endpoint, {});
  return {
    open: async () =>
      new CloudHypervisor(
        { client: await openCloudClient("ec2", endpoint, {}), drafts },
        { uri: endpoint, seed: "", settings: {}, pollMs: 50 },
      ),
    guestXml: () => JSON.stringify(request),
    networkXml: () => "",
    volumeFolder: "/none",
    undefineOfActiveNetwork: "OPERATION_INVALID",
    arrangeCrashed: async (name) => {
      const instances = await other.instances({ "tag:berth:guest": [`/${name}`], "instance-state-name": ["running"] });
      for (const { InstanceId = "" } of instances) await other.stop(InstanceId, { Force: true }, () => {});
    },
    // A second instance with the guest's tag makes its state unknown.
    arrangeUnknown: async (name) => {
      const TagSpecifications = [
        { ResourceType: "instance" as const, Tags: [{ Key: "berth:guest", Value: `/${name}` }] },
      ];
      const launch = new RunInstancesCommand({ ...request, MinCount: 1, MaxCount: 1, TagSpecifications });
      const { Instances = [] } = await withSdk((sdk) => sdk.send(launch));
      const InstanceIds = Instances.flatMap(({ InstanceId }) => InstanceId ?? []);
      return async () => void (await withSdk((sdk) => sdk.send(new TerminateInstancesCommand({ InstanceIds }))));
    },
    ...cloudLimits,
    close: async () => other.close(),
  };
}
