/** EC2's calls as this driver needs them: all pages of an answer, retries where the documentation asks for them, readable errors. */
import type {
  EC2Client,
  EC2ClientConfig,
  Image,
  Instance,
  InstanceTypeInfo,
  ModifyInstanceAttributeRequest,
  RunInstancesRequest,
  StopInstancesRequest,
  Subnet,
  Tag,
} from "@aws-sdk/client-ec2";
import { cloudFailure } from "./cloud-failure.ts";

/** The SDK, loaded when a policy needs it. */
export type CloudSdk = typeof import("@aws-sdk/client-ec2");

/** Called right before each attempt of a call that changes something; what it throws is thrown, and nothing is sent. */
export type MayBegin = () => void;

export type Filters = Readonly<Record<string, readonly string[]>>;

/** Throttled and broken calls are repeated, later each time. @default 5: the SDK's own three give up after a second */
const maxAttempts = 5;

export interface CloudClientComponents {
  readonly sdk: CloudSdk;
  readonly config: EC2ClientConfig;
  /** Such as `ec2:eu-central-1`, for messages. */
  readonly place: string;
}

/** One region of one account. All methods throw AgentError HYPERVISOR_UNREACHABLE, HYPERVISOR_LOST or OPERATION_FAILED. */
export class CloudClient {
  readonly place: string;
  readonly #sdk: CloudSdk;
  readonly #client: EC2Client;

  constructor({ sdk, config, place }: CloudClientComponents) {
    this.place = place;
    this.#sdk = sdk;
    const requestHandler = { connectionTimeout: 5_000, requestTimeout: 30_000, throwOnRequestTimeout: true };
    this.#client = new sdk.EC2Client({ maxAttempts, requestHandler, ...config });
  }

  async instances(filters: Filters): Promise<readonly Instance[]> {
    const pages = this.#sdk.paginateDescribeInstances(
      { client: this.#client, pageSize: 1000 },
      { Filters: filtersOf(filters) },
    );
    const found = await this.#told("DescribeInstances", () => allOf(pages));
    return found.flatMap(({ Reservations = [] }) => Reservations).flatMap(({ Instances = [] }) => Instances);
  }

  /** All types that fit: there are some hundred, in pages of one hundred at most. */
  async types(filters: Filters): Promise<readonly InstanceTypeInfo[]> {
    const pages = this.#sdk.paginateDescribeInstanceTypes(
      { client: this.#client, pageSize: 100 },
      { Filters: filtersOf(filters) },
    );
    const found = await this.#told("DescribeInstanceTypes", () => allOf(pages));
    return found.flatMap(({ InstanceTypes = [] }) => InstanceTypes);
  }

  async image(id: string): Promise<Image | undefined> {
    const command = new this.#sdk.DescribeImagesCommand({ ImageIds: [id] });
    return (await this.#told("DescribeImages", () => this.#client.send(command))).Images?.[0];
  }

  async subnets(filters: Filters): Promise<readonly Subnet[]> {
    const command = new this.#sdk.DescribeSubnetsCommand({ Filters: filtersOf(filters) });
    return (await this.#told("DescribeSubnets", () => this.#client.send(command))).Subnets ?? [];
  }

  /** The instance that was made, or that an earlier call with this client token has made. */
  async run(request: RunInstancesRequest, mayBegin: MayBegin): Promise<Instance | undefined> {
    const command = this.#guarded(new this.#sdk.RunInstancesCommand(request), mayBegin);
    return (await this.#told("RunInstances", () => this.#client.send(command))).Instances?.[0];
  }

  async start(id: string, mayBegin: MayBegin): Promise<void> {
    const command = this.#guarded(new this.#sdk.StartInstancesCommand({ InstanceIds: [id] }), mayBegin);
    await this.#told("StartInstances", () => this.#client.send(command));
  }

  async stop(id: string, how: Pick<StopInstancesRequest, "Force" | "Hibernate">, mayBegin: MayBegin): Promise<void> {
    const command = this.#guarded(new this.#sdk.StopInstancesCommand({ InstanceIds: [id], ...how }), mayBegin);
    await this.#told("StopInstances", () => this.#client.send(command));
  }

  async terminate(id: string, mayBegin: MayBegin): Promise<void> {
    const command = this.#guarded(new this.#sdk.TerminateInstancesCommand({ InstanceIds: [id] }), mayBegin);
    await this.#told("TerminateInstances", () => this.#client.send(command));
  }

  async modify(request: ModifyInstanceAttributeRequest, mayBegin: MayBegin): Promise<void> {
    const command = this.#guarded(new this.#sdk.ModifyInstanceAttributeCommand(request), mayBegin);
    await this.#told("ModifyInstanceAttribute", () => this.#client.send(command));
  }

  async tag(id: string, tags: readonly Tag[], mayBegin: MayBegin): Promise<void> {
    const command = this.#guarded(new this.#sdk.CreateTagsCommand({ Resources: [id], Tags: [...tags] }), mayBegin);
    await this.#told("CreateTags", () => this.#client.send(command));
  }

  async untag(id: string, key: string, mayBegin: MayBegin): Promise<void> {
    const command = this.#guarded(new this.#sdk.DeleteTagsCommand({ Resources: [id], Tags: [{ Key: key }] }), mayBegin);
    await this.#told("DeleteTags", () => this.#client.send(command));
  }

  close(): void {
    this.#client.destroy();
  }

  /** Behind the SDK's own repeating, so that it is asked at each attempt. */
  #guarded<Command extends { readonly middlewareStack: { add(middleware: never, options: never): void } }>(
    command: Command,
    mayBegin: MayBegin,
  ): Command {
    const guard = (next: (given: unknown) => Promise<unknown>) => async (given: unknown) => {
      mayBegin();
      return next(given);
    };
    command.middlewareStack.add(
      guard as never,
      { step: "finalizeRequest", priority: "low", name: "mayBegin" } as never,
    );
    return command;
  }

  async #told<Answer>(what: string, work: () => Promise<Answer>): Promise<Answer> {
    try {
      return await work();
    } catch (error) {
      throw cloudFailure(what, this.place, error);
    }
  }
}

async function allOf<Page>(pages: AsyncIterable<Page>): Promise<readonly Page[]> {
  const all: Page[] = [];
  for await (const page of pages) all.push(page);
  return all;
}

function filtersOf(filters: Filters) {
  return Object.entries(filters).map(([Name, Values]) => ({ Name, Values: [...Values] }));
}
