import type { Instance } from "@aws-sdk/client-ec2";
import type { InstanceRequest } from "@berth/planner";

/** Returns RunInstances parameters, plus `ElasticIps`, which the plan mentions when it deletes the instance. */
export function describeInstance(instance: Instance): InstanceRequest {
  const { SecurityGroups: groups, IamInstanceProfile: profile, Monitoring, Licenses, Tags, ...sameNames } = instance;
  // An Elastic IP address belongs to the account, and outlives the instance.
  const elastic = (instance.NetworkInterfaces ?? []).flatMap(({ Association: address }) =>
    address?.PublicIp === undefined || address.IpOwnerId === "amazon" ? [] : [address.PublicIp],
  );
  const primary = instance.NetworkInterfaces?.find(({ Attachment }) => Attachment?.DeviceIndex === 0);
  return {
    ...sameNames,
    SecurityGroupIds: groups?.map(({ GroupId }) => GroupId),
    SecurityGroups: groups?.map(({ GroupName }) => GroupName),
    IamInstanceProfile: profile && { Arn: profile.Arn, Name: profile.Arn?.split("/").at(-1) },
    Monitoring: Monitoring && { Enabled: Monitoring.State === "enabled" || Monitoring.State === "pending" },
    LicenseSpecifications: Licenses,
    Ipv6Addresses: primary?.Ipv6Addresses,
    TagSpecifications: [{ ResourceType: "instance", Tags }],
    ...(elastic.length > 0 && { ElasticIps: elastic }),
  };
}
