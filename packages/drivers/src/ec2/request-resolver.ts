/**
 * Completes a launch request: picks a type for the size, resolves the subnet name to an ID, and names the root device.
 * The result must be the same on every host, or EC2 would treat a repeated request as a different one.
 */
import type { Image, Instance, RunInstancesRequest, Subnet } from "@aws-sdk/client-ec2";
import { type InstanceRequest, sizeOf } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import type { CloudSettings } from "@berth/runtime/config/berth-config";
import { CloudCatalog } from "./cloud-catalog.ts";
import { type CloudClient, literalFilter } from "./cloud-client.ts";
import { chooseType, type TypeRequirements } from "./instance-type-choice.ts";

type Request = Partial<RunInstancesRequest>;

/** A subnet or only a zone. Both are absent if the request leaves Berth no choice. */
type Location = Pick<Subnet, "SubnetId" | "AvailabilityZone" | "AvailabilityZoneId" | "DefaultForAz">;

export class RequestResolver {
  readonly #place: string;
  readonly #catalog: CloudCatalog;
  readonly #settings: CloudSettings;

  constructor({ client }: { readonly client: CloudClient }, settings: CloudSettings) {
    this.#place = client.place;
    this.#catalog = new CloudCatalog(client);
    this.#settings = settings;
  }

  /** Idempotent. @throws AgentError XML_INVALID if the request names something that does not exist */
  async resolve(stated: InstanceRequest): Promise<InstanceRequest> {
    const request = stated as Request;
    const { ImageId, UserData, KeyName = this.#settings.key } = request;
    const image = ImageId === undefined ? undefined : await this.#catalog.image(ImageId);
    if (ImageId !== undefined && image === undefined) {
      throw invalid(`there is no image ${ImageId} in ${this.#place}, or this account may not use it`);
    }
    const locations = await this.#locations(request);
    const needs = typeRequirementsOf(image ?? {}, request);
    const type = request.InstanceType ?? (await this.#typeFor(stated, needs, locations));
    return {
      ...request,
      ...networkOf(request, await this.#firstOffering(type, locations)),
      ...(type === undefined ? {} : { InstanceType: type }),
      ...(KeyName === undefined ? {} : { KeyName }),
      ...(typeof UserData === "string" && { UserData: toBase64(UserData) }),
      BlockDeviceMappings: disksOf(request, image),
    };
  }

  /** Picks the type for an existing instance, without requiring its image, which may have been deregistered. */
  async typeForResize(request: InstanceRequest, instance: Instance): Promise<string | undefined> {
    if (typeof request.InstanceType === "string") return request.InstanceType;
    const { Architecture, ImageId, CurrentInstanceBootMode, BootMode, InstanceLifecycle } = instance;
    const image = Architecture === undefined && ImageId !== undefined ? await this.#catalog.image(ImageId) : undefined;
    const needs = typeRequirementsOf(
      { ...image, ...instance, BootMode: CurrentInstanceBootMode ?? BootMode },
      instance,
    );
    const location = { AvailabilityZone: instance.Placement?.AvailabilityZone };
    return this.#typeFor(request, { ...needs, spot: InstanceLifecycle === "spot" }, [location]);
  }

  async #typeFor(request: InstanceRequest, needs: TypeRequirements, locations: readonly Location[]) {
    const size = sizeOf(request);
    if (size === undefined && request.LaunchTemplate !== undefined) return undefined;
    if (size === undefined) {
      throw invalid("the guest's size is not specified: state env_cpus and env_memory, or InstanceType in env_spec");
    }
    const zones = await Promise.all(locations.map(({ AvailabilityZone }) => this.#catalog.offeredIn(AvailabilityZone)));
    const types = await this.#catalog.types(needs.architecture);
    const offered = types.filter(({ InstanceType = "" }) => zones.some((offers) => offers(InstanceType)));
    const found = chooseType(offered, size, needs);
    if (found !== undefined) return found;
    const wanted = `${size.cpus} CPUs and ${size.memoryKib / 1024} MiB of memory`;
    throw invalid(
      `${this.#place} names no type for ${needs.architecture} with ${wanted} that can run this guest in its zone; state InstanceType in env_spec`,
    );
  }

  async #firstOffering(type: string | undefined, locations: readonly Location[]): Promise<Location> {
    for (const location of locations) {
      if (type === undefined || (await this.#catalog.offeredIn(location.AvailabilityZone))(type)) return location;
    }
    const zones = locations.map(({ AvailabilityZone }) => AvailabilityZone).join(", ");
    throw invalid(`the type ${type} is not offered in ${zones}; state another type, or a subnet in another zone`);
  }

  /** Returns the locations in which the instance may be launched, best first. The list is never empty. */
  async #locations({ Placement, NetworkInterfaces, LaunchTemplate, SubnetId }: Request): Promise<readonly Location[]> {
    const open = [{ AvailabilityZone: Placement?.AvailabilityZone }];
    const first = NetworkInterfaces?.[0];
    if (first?.NetworkInterfaceId !== undefined) return open;
    const stated = first?.SubnetId ?? SubnetId ?? (LaunchTemplate === undefined ? this.#settings.subnet : undefined);
    if (stated === undefined && LaunchTemplate !== undefined) return open;
    const all = await this.#subnets(stated);
    if (stated === undefined && all.length === 0) return open;
    const zone = Placement?.AvailabilityZone ?? Placement?.AvailabilityZoneId;
    const inZone = all.filter(({ AvailabilityZone: name, AvailabilityZoneId: id }) =>
      [undefined, name, id].includes(name === undefined ? undefined : zone),
    );
    if (inZone.length === 0 && all.length > 0) {
      const which = stated === undefined ? "no default subnet is" : `the subnet ${stated} is not`;
      throw invalid(`${which} in the zone ${zone}; set env_network to a subnet of that zone`);
    }
    const order = ({ AvailabilityZone, SubnetId: id }: Location) => `${AvailabilityZone} ${id}`;
    if (stated === undefined) return inZone.toSorted((left, right) => (order(left) < order(right) ? -1 : 1));
    if (inZone.length === 1) return inZone;
    const how = inZone.length === 0 ? "no subnet" : `${inZone.length} subnets`;
    throw invalid(`${this.#place} has ${how} with the name ${stated}; state its id (subnet-...)`);
  }

  async #subnets(stated: string | undefined): Promise<readonly Location[]> {
    if (stated === undefined) return this.#catalog.subnets({ "default-for-az": ["true"] });
    if (/^subnet-[0-9a-f]+$/.test(stated)) return [await this.#catalog.subnet(stated)];
    return this.#catalog.subnets({ "tag:Name": [literalFilter(stated)] });
  }
}

function invalid(message: string): AgentError {
  return new AgentError("XML_INVALID", message);
}

function typeRequirementsOf(
  system: Pick<Image, "Architecture" | "BootMode" | "EnaSupport" | "VirtualizationType" | "RootDeviceType">,
  { HibernationOptions, InstanceMarketOptions }: Pick<Request, "HibernationOptions" | "InstanceMarketOptions">,
): TypeRequirements {
  const architecture = system.Architecture ?? "x86_64";
  return {
    architecture,
    bootMode: system.BootMode ?? (architecture === "x86_64" ? "legacy-bios" : undefined),
    hasEnaDriver: system.EnaSupport,
    virtualization: system.VirtualizationType,
    rootDevice: system.RootDeviceType,
    hibernates: HibernationOptions?.Configured === true,
    spot: InstanceMarketOptions?.MarketType === "spot",
  };
}

/** Returns network parameters that pin the instance to the chosen location, whose zone offers its type. */
function networkOf(request: Request, { SubnetId, AvailabilityZone, DefaultForAz }: Location): Request {
  if (SubnetId === undefined) return {};
  const { NetworkInterfaces: interfaces, SecurityGroupIds: Groups, SecurityGroups, Placement } = request;
  if (interfaces === undefined) {
    // EC2 rejects security group names together with a subnet ID. Naming the zone selects its default subnet instead.
    if (SecurityGroups === undefined || DefaultForAz !== true) return { SubnetId };
    const zone = Placement?.AvailabilityZoneId === undefined && { AvailabilityZone };
    return { SubnetId: undefined, Placement: { ...Placement, ...zone } };
  }
  const [first, ...rest] = interfaces;
  const own = { ...first, SubnetId, ...(Groups === undefined ? {} : { Groups }) };
  return { NetworkInterfaces: [own, ...rest], SubnetId: undefined, SecurityGroupIds: undefined };
}

/**
 * Returns the disk mappings with DeleteOnTermination off, because Berth never deletes a disk. Sizes default to the
 * image's, because some clouds reject a root disk without a size.
 */
function disksOf(request: Request, image: Image | undefined): Request["BlockDeviceMappings"] {
  const root = image?.RootDeviceName;
  const stated = (request.BlockDeviceMappings ?? []).map((disk) =>
    disk.DeviceName === undefined && root !== undefined ? { DeviceName: root, ...disk } : disk,
  );
  const isStated = root === undefined || stated.some(({ DeviceName }) => DeviceName === root);
  const all = isStated || image?.RootDeviceType !== "ebs" ? stated : [{ DeviceName: root, Ebs: {} }, ...stated];
  return all.map((disk) => {
    if (disk.Ebs === undefined) return disk;
    const inImage = image?.BlockDeviceMappings?.find(({ DeviceName }) => DeviceName === disk.DeviceName);
    const size = disk.Ebs.SnapshotId === undefined && { VolumeSize: inImage?.Ebs?.VolumeSize };
    return { ...disk, Ebs: { ...size, ...disk.Ebs, DeleteOnTermination: false } };
  });
}

/** The API takes only base64. Text that already is base64, on one line or several, is not encoded again. */
function toBase64(data: string): string {
  const joined = data.replace(/\r?\n/g, "");
  return Buffer.from(joined, "base64").toString("base64") === joined ? joined : Buffer.from(data).toString("base64");
}
