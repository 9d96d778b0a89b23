/**
 * Converts a cloud guest's promise to the RunInstances request that would launch it.
 *
 * The request may have gaps that only the cloud can fill: a size instead of a type, a subnet name, or a disk without a
 * device name. The driver completes it. The requested size is recorded in a tag, so that a later convergence run can
 * distinguish a policy change from a change in the available instance types.
 */
import { guestUuid } from "@berth/domain-xml";
import type { GuestPromise } from "@berth/model";
import { parseRequest } from "./request-check.ts";

/** RunInstances parameters. For an existing instance, some DescribeInstances fields are included too. */
export type InstanceRequest = Readonly<Record<string, unknown>>;

export const sizeTag = "berth:size";

/** Tag with a digest of each parameter that policy stated at launch, because EC2 does not list them all afterwards. */
export const launchTag = "berth:launch";

/** Omits the parameters that EC2 always lists, because the digests must fit in a tag's 256 characters. */
export function launchParameters(request: InstanceRequest): InstanceRequest {
  const { ImageId: _image, InstanceType: _type, TagSpecifications = [], ...rest } = request;
  const others = (TagSpecifications as readonly TagSpecification[]).filter((one) => one.ResourceType !== "instance");
  return { ...rest, ...(others.length > 0 && { TagSpecifications: others }) };
}

/** Returns a six-digit hash of a parameter that does not depend on key order. */
export function parameterDigest(key: string, value: unknown): string {
  const sorted = (_key: string, part: unknown) =>
    typeof part === "object" && part !== null && !Array.isArray(part)
      ? Object.fromEntries(Object.entries(part).toSorted(([left], [right]) => (left < right ? -1 : 1)))
      : part;
  return guestUuid(JSON.stringify(value, sorted), key).slice(-6);
}

/** Spot instances may be one-time, and an instance store does not survive a stop. Both are terminated while running. */
export function canStop(instance: {
  readonly InstanceLifecycle?: unknown;
  readonly RootDeviceType?: unknown;
}): boolean {
  return instance.InstanceLifecycle !== "spot" && instance.RootDeviceType !== "instance-store";
}

export interface RequestedSize {
  readonly cpus: number;
  readonly memoryKib: number;
}

/** Returns the launch request for a promise, or `undefined` if the promise names no image or its JSON is invalid. */
export function instanceRequest(promise: GuestPromise): InstanceRequest | undefined {
  const { baseline, spec, diskMb } = promise.resources;
  const parsed = spec === undefined ? { request: {} } : parseRequest(spec.xml);
  if ("fault" in parsed) return undefined;
  const network = promise.interface?.network;
  const size = requestedSize(promise);
  const request: InstanceRequest = {
    ...(baseline !== undefined && { ImageId: baseline }),
    ...(diskMb !== undefined && { BlockDeviceMappings: [{ Ebs: { VolumeSize: Math.ceil(diskMb / 1024) } }] }),
    ...(network !== undefined && { SubnetId: network }),
    ...addresses(promise.interface?.addresses ?? []),
    ...parsed.request,
  };
  if (request.ImageId === undefined && request.LaunchTemplate === undefined) return undefined;
  const digests = Object.entries(launchParameters(request)).map(([key, value]) => parameterDigest(key, value));
  const tags = [
    { Key: launchTag, Value: digests.toSorted().join(" ") || "none" },
    { Key: "Name", Value: promise.interface?.name ?? promise.name },
    ...(size === undefined ? [] : [{ Key: sizeTag, Value: size }]),
  ];
  return withTags(request, tags);
}

/** Returns the parameters for the promised IP addresses. The first IPv4 address is the primary one. */
function addresses(all: readonly string[]): InstanceRequest {
  const plain = all.map((address) => address.replace(/\/\d+$/, ""));
  const [first, ...more] = plain.filter((address) => !address.includes(":"));
  const ipv6 = plain.filter((address) => address.includes(":")).map((Ipv6Address) => ({ Ipv6Address }));
  const rest = more.map((PrivateIpAddress) => ({ Primary: false, PrivateIpAddress }));
  if (rest.length > 0) {
    const own = [{ Primary: true, PrivateIpAddress: first }, ...rest];
    return {
      NetworkInterfaces: [{ DeviceIndex: 0, PrivateIpAddresses: own, ...(ipv6.length > 0 && { Ipv6Addresses: ipv6 }) }],
    };
  }
  return { ...(first !== undefined && { PrivateIpAddress: first }), ...(ipv6.length > 0 && { Ipv6Addresses: ipv6 }) };
}

function requestedSize({ resources: { cpus, memoryKib } }: GuestPromise): string | undefined {
  if (cpus === undefined && memoryKib === undefined) return undefined;
  return `${cpus ?? 1} cpus ${memoryKib ?? 0} KiB`;
}

export function sizeOf(request: InstanceRequest): RequestedSize | undefined {
  const [, cpus, memoryKib] = /^(\d+) cpus (\d+) KiB$/.exec(tagOf(request, sizeTag) ?? "") ?? [];
  return cpus === undefined ? undefined : { cpus: Number(cpus), memoryKib: Number(memoryKib) };
}

interface TagSpecification {
  readonly ResourceType?: string;
  readonly Tags?: readonly { readonly Key?: string; readonly Value?: string }[];
}

export function tagsOf({ TagSpecifications = [] }: InstanceRequest): NonNullable<TagSpecification["Tags"]> {
  const own = (TagSpecifications as readonly TagSpecification[]).find(
    ({ ResourceType }) => ResourceType === "instance",
  );
  return own?.Tags ?? [];
}

export function tagOf(request: InstanceRequest, key: string): string | undefined {
  return tagsOf(request).find(({ Key }) => Key === key)?.Value;
}

/** Adds tags for a resource type. Tags that the request already states take precedence, except for `berth:` tags. */
export function withTags(
  request: InstanceRequest,
  tags: readonly { readonly Key: string; readonly Value: string }[],
  type = "instance",
): InstanceRequest {
  const all = (request.TagSpecifications ?? []) as readonly TagSpecification[];
  const stated = all.find(({ ResourceType }) => ResourceType === type)?.Tags ?? [];
  const added = tags.filter(({ Key }) => Key.startsWith("berth:") || stated.every((tag) => tag.Key !== Key));
  const kept = stated.filter(({ Key }) => added.every((tag) => tag.Key !== Key));
  const others = all.filter(({ ResourceType }) => ResourceType !== type);
  return { ...request, TagSpecifications: [...others, { ResourceType: type, Tags: [...kept, ...added] }] };
}
