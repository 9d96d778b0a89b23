import { CloudHypervisor } from "@berth/drivers/ec2/cloud-hypervisor";
import { openCloudClient } from "@berth/drivers/ec2/open-cloud";
import type { InstanceRequest } from "@berth/planner";
import type { MatrixHost } from "../state-matrix.ts";
import { startCloud } from "./cloud-standin.ts";

export async function cloudHost(): Promise<MatrixHost> {
  const cloud = await startCloud();
  const drafts = new Map<string, InstanceRequest>();
  const open = async () =>
    new CloudHypervisor(
      { client: await openCloudClient("ec2", cloud.endpoint, {}), drafts },
      { uri: cloud.endpoint, seed: "", settings: {}, pollMs: 5 },
    );
  return {
    open,
    openHypervisor: open,
    type: "ec2",
    config: { uris: { ec2: cloud.endpoint } },
    resources: { env_baseline: "ami-01234560", env_memory: "1048576" },
    baseline: "ami-01234560",
    network: "web",
    guestXml: instanceSpec,
    networkXml: () => "",
    volumeFolder: "/none",
    undefineOfActiveNetwork: "OPERATION_INVALID",
    arrangeTransientNetwork: async () => {},
    // Simulates a hardware failure, after which EC2 stops the instance.
    arrangeCrashed: async (name) => {
      const instances = cloud.account.instances.values();
      for (const instance of instances) if (instance.tags.get("berth:guest") === `/${name}`) instance.state = "stopped";
    },
    arrangeUnknown: async (name) => {
      const show = async (state: string | undefined) => {
        const instances = cloud.account.instances.values();
        for (const instance of instances)
          if (instance.tags.get("berth:guest") === `/${name}`) instance.shownState = state;
      };
      await show("rebalancing");
      return () => show(undefined);
    },
    ...cloudLimits,
    close: () => cloud.close(),
  };
}

export const cloudLimits = {
  refuses: {
    "set-vcpus of the next boot": /cannot do this/,
    "set-memory of the next boot": /cannot do this/,
    "set-domain-autostart": /cannot do this/,
  },
  differs: {
    "undefine-domain": { running: "OPERATION_INVALID", paused: "absent" },
  },
} satisfies Partial<MatrixHost>;

/** The leading space keeps the policy writer from seeing a list. With `deaf`, the guest ignores shutdown requests. */
export const instanceSpec: MatrixHost["guestXml"] = (_name, { deaf } = {}) =>
  ` ${JSON.stringify({
    ImageId: "ami-01234560",
    InstanceType: "t3.micro",
    ...(deaf === true && { TagSpecifications: [{ ResourceType: "instance", Tags: [{ Key: "deaf", Value: "yes" }] }] }),
  })}`;
