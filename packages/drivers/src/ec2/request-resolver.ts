/**
 * Fills the gaps of a request for an instance: a type for a size, the id of a subnet for its name, the device of the root disk. All that a second
 * host would fill in must come out the same there, or its request would count as another one.
 */
import type { Image, InstanceTypeInfo } from "@aws-sdk/client-ec2";
import { type AskedSize, type InstanceRequest, sizeOf } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import type { CloudSettings } from "@berth/runtime/config/berth-config";
import type { CloudClient } from "./cloud-client.ts";
import { codeOf } from "./cloud-failure.ts";

/** New types appear a few times a year. @default a day */
const keptMs = 86_400_000;

/** What clouds answer that do not know a call, or its parameters. */
const unknownCall = /^(?:InvalidAction|InvalidParameter|InvalidFilter|Unknown|Unsupported|NotImplemented)/;

interface DiskMapping {
  readonly DeviceName?: string;
  readonly Ebs?: Readonly<Record<string, unknown>>;
}

export class RequestResolver {
  readonly #client: CloudClient;
  readonly #settings: CloudSettings;
  readonly #known = new Map<string, { readonly answer: Promise<unknown>; readonly untilMs: number }>();

  constructor(components: { readonly client: CloudClient }, settings: CloudSettings) {
    this.#client = components.client;
    this.#settings = settings;
  }

  /** The request without gaps; once more it comes out as it is. @throws AgentError XML_INVALID where something that it names is not there */
  async resolve(request: InstanceRequest): Promise<InstanceRequest> {
    const { ImageId, UserData, KeyName = this.#settings.key } = request;
    const image = typeof ImageId === "string" ? await this.#image(ImageId) : undefined;
    const type = request.InstanceType ?? (await this.typeFor(request, image));
    return {
      ...request,
      ...(await this.#network(request)),
      ...(type === undefined ? {} : { InstanceType: type }),
      ...(KeyName === undefined ? {} : { KeyName }),
      ...(typeof UserData === "string" && { UserData: encoded(UserData) }),
      BlockDeviceMappings: disksOf(request, image),
    };
  }

  /** The smallest type with so many processors and so much memory, by memory, then processors, then name. */
  async typeFor(request: InstanceRequest, known?: Image): Promise<string | undefined> {
    const size = sizeOf(request);
    if (size === undefined && request.LaunchTemplate !== undefined) return undefined;
    if (size === undefined) {
      const message = "the guest's size is not specified";
      throw new AgentError("XML_INVALID", `${message}: state env_cpus and env_memory, or InstanceType in env_spec`);
    }
    const image = known ?? (typeof request.ImageId === "string" ? await this.#image(request.ImageId) : undefined);
    const architecture = image?.Architecture ?? "x86_64";
    const types = await this.#types(architecture);
    const found = smallest(types, size);
    if (found !== undefined) return found;
    const wanted = `${size.cpus} CPUs and ${size.memoryKib / 1024} MiB of memory`;
    throw new AgentError(
      "XML_INVALID",
      `${this.#client.place} names no type for ${architecture} with ${wanted}; state InstanceType in env_spec`,
    );
  }

  async #image(id: string): Promise<Image> {
    const image = await this.#remember(`image ${id}`, () => this.#client.image(id));
    if (image !== undefined) return image;
    throw new AgentError(
      "XML_INVALID",
      `there is no image ${id} in ${this.#client.place}, or this account may not use it`,
    );
  }

  /** None where the cloud has no such list. */
  #types(architecture: string): Promise<readonly InstanceTypeInfo[]> {
    const filters = {
      "current-generation": ["true"],
      "bare-metal": ["false"],
      "processor-info.supported-architecture": [architecture],
    };
    return this.#remember(`types ${architecture}`, async () => {
      try {
        return await this.#client.types(filters);
      } catch (error) {
        if (unknownCall.test(codeOf(error))) return [];
        throw error;
      }
    });
  }

  /** An instance with an interface of its own description says everything about the network there. */
  async #network(request: InstanceRequest): Promise<InstanceRequest> {
    const interfaces = request.NetworkInterfaces as readonly Readonly<Record<string, unknown>>[] | undefined;
    const isTold = request.LaunchTemplate !== undefined || interfaces?.[0]?.SubnetId !== undefined;
    if (isTold || interfaces?.[0]?.NetworkInterfaceId !== undefined) return {};
    const SubnetId = await this.#subnet(
      typeof request.SubnetId === "string" ? request.SubnetId : this.#settings.subnet,
    );
    if (SubnetId === undefined) return {};
    if (interfaces === undefined) return { SubnetId };
    const [first, ...rest] = interfaces;
    const groups = request.SecurityGroupIds;
    const own = { ...first, SubnetId, ...(groups === undefined ? {} : { Groups: groups }) };
    return { NetworkInterfaces: [own, ...rest], SubnetId: undefined, SecurityGroupIds: undefined };
  }

  /**
   * Always one by its id: a repeated request that leaves the zone open could be met in another one, by a second instance.
   */
  async #subnet(stated: string | undefined): Promise<string | undefined> {
    if (stated !== undefined && /^subnet-[0-9a-f]+$/.test(stated)) return stated;
    const filters = stated === undefined ? { "default-for-az": ["true"] } : { "tag:Name": [stated] };
    const found = await this.#remember(`subnet ${stated ?? ""}`, () => this.#client.subnets(filters));
    const ids = found.flatMap(({ SubnetId, AvailabilityZone = "" }) =>
      SubnetId === undefined ? [] : [`${AvailabilityZone} ${SubnetId}`],
    );
    const [first] = ids.sort();
    if (stated === undefined) return first?.split(" ")[1];
    if (ids.length === 1) return first?.split(" ")[1];
    const how = ids.length === 0 ? "no subnet" : `${ids.length} subnets`;
    throw new AgentError(
      "XML_INVALID",
      `${this.#client.place} has ${how} with the name ${stated}; state its id (subnet-...)`,
    );
  }

  async #remember<Answer>(what: string, ask: () => Promise<Answer>): Promise<Answer> {
    const known = this.#known.get(what);
    if (known !== undefined && performance.now() < known.untilMs) return known.answer as Promise<Answer>;
    const answer = ask();
    this.#known.set(what, { answer, untilMs: performance.now() + keptMs });
    // What is not there yet may be there at the next pass.
    const forget = () => this.#known.delete(what);
    answer.then((found) => (found === undefined || (Array.isArray(found) && found.length === 0)) && forget(), forget);
    return answer;
  }
}

/** General ones: others have as much memory, and devices that are paid for. */
const general = /^[tmcr]\d/;

function smallest(types: readonly InstanceTypeInfo[], { cpus, memoryKib }: AskedSize): string | undefined {
  const fitting = types.flatMap(({ InstanceType: name, VCpuInfo, MemoryInfo }) => {
    const [processors, mib] = [VCpuInfo?.DefaultVCpus ?? 0, MemoryInfo?.SizeInMiB ?? 0];
    return name === undefined || processors < cpus || mib * 1024 < memoryKib
      ? []
      : [{ name: `${name}`, processors, mib }];
  });
  const known = fitting.filter(({ name }) => general.test(name));
  const ordered = (known.length > 0 ? known : fitting).toSorted(
    (left, right) => left.mib - right.mib || left.processors - right.processors || (left.name < right.name ? -1 : 1),
  );
  return ordered[0]?.name;
}

/** No disk goes with its instance: Berth deletes none. */
function disksOf(request: InstanceRequest, image: Image | undefined): readonly DiskMapping[] {
  const root = image?.RootDeviceName;
  const stated = ((request.BlockDeviceMappings ?? []) as readonly DiskMapping[]).map((disk) =>
    disk.DeviceName === undefined && root !== undefined ? { DeviceName: root, ...disk } : disk,
  );
  const isStated = root === undefined || stated.some(({ DeviceName }) => DeviceName === root);
  const all = isStated || image?.RootDeviceType !== "ebs" ? stated : [{ DeviceName: root, Ebs: {} }, ...stated];
  return all.map((disk) =>
    disk.Ebs === undefined ? disk : { ...disk, Ebs: { ...disk.Ebs, DeleteOnTermination: false } },
  );
}

/** The API takes base64. A script or a cloud-config begins with a sign that base64 does not have. */
function encoded(data: string): string {
  return data.startsWith("#") ? Buffer.from(data).toString("base64") : data;
}
