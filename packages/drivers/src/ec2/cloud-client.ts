import { setTimeout as wait } from "node:timers/promises";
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
import { AgentError } from "@berth/runtime/agent-error";
import { cloudFailure, codeOf, isCredentialsRefusal, isThrottled } from "./cloud-failure.ts";

const pacedForMs = 60_000;

/** EC2 limits each API action separately. Once an action is throttled, its calls are sent one interval apart. */
class CallPacing {
  readonly #intervalMs: number;
  readonly #paced = new Map<string, { nextMs: number; untilMs: number }>();

  constructor(intervalMs: number) {
    this.#intervalMs = intervalMs;
  }

  async awaitSlot(action: string): Promise<void> {
    const paced = this.#paced.get(action);
    const nowMs = performance.now();
    if (paced === undefined || nowMs > paced.untilMs) return;
    const slotMs = Math.max(nowMs, paced.nextMs);
    paced.nextMs = slotMs + this.#intervalMs;
    await wait(slotMs - nowMs);
  }

  throttled(action: string): void {
    const nowMs = performance.now();
    const nextMs = Math.max(nowMs + this.#intervalMs, this.#paced.get(action)?.nextMs ?? 0);
    this.#paced.set(action, { nextMs, untilMs: nowMs + pacedForMs });
  }
}

export type CloudSdk = typeof import("@aws-sdk/client-ec2");

/** Called immediately before each attempt of a mutating call. If it throws, nothing is sent and the call fails. */
export type MayBegin = () => void;

export type Filters = Readonly<Record<string, readonly string[]>>;

/** The SDK's default of three attempts gives up after a second. */
const maxAttempts = 5;

/** Retries of a mutating call beyond the SDK's own, while it is throttled or its instance is too new to be known. */
const maxRepeats = 10;

export interface CloudClientDependencies {
  readonly sdk: CloudSdk;
  readonly config: EC2ClientConfig;
  /** The cloud and region for messages, such as `ec2:eu-central-1`. */
  readonly place: string;
  /** Interval between throttled calls. @default 500, because EC2 allows two launches per second */
  readonly paceMs?: number;
}

/** All methods throw AgentError HYPERVISOR_UNREACHABLE, HYPERVISOR_LOST or OPERATION_FAILED. */
export class CloudClient {
  readonly place: string;
  readonly #sdk: CloudSdk;
  readonly #config: EC2ClientConfig & { readonly ignoreCache: boolean };
  readonly #paceMs: number;
  readonly #pacing: CallPacing;
  #client: EC2Client;

  constructor({ sdk, config, place, paceMs = 500 }: CloudClientDependencies) {
    this.place = place;
    this.#sdk = sdk;
    this.#paceMs = paceMs;
    this.#pacing = new CallPacing(paceMs);
    const requestHandler = { connectionTimeout: 5_000, requestTimeout: 30_000, throwOnRequestTimeout: true };
    // The client passes ignoreCache on to its credential providers, which otherwise read their files once per process.
    this.#config = { maxAttempts, requestHandler, ignoreCache: true, ...config };
    this.#client = new sdk.EC2Client(this.#config);
  }

  /** Removes duplicates, because an instance may move to the next page while the list is read. */
  async instances(filters: Filters): Promise<readonly Instance[]> {
    const pages = await this.#call("DescribeInstances", (client) =>
      allOf(this.#sdk.paginateDescribeInstances({ client, pageSize: 1000 }, { Filters: filtersOf(filters) })),
    );
    if (pages.some(({ Reservations }) => Reservations === undefined)) {
      throw new AgentError("HYPERVISOR_LOST", `${this.place} answered DescribeInstances without a list of instances`, {
        remedy: "check the address of the API, and any proxy in front of it",
      });
    }
    const found = pages.flatMap(({ Reservations = [] }) => Reservations).flatMap(({ Instances = [] }) => Instances);
    return [...new Map(found.map((instance) => [instance.InstanceId, instance])).values()];
  }

  async types(filters: Filters): Promise<readonly InstanceTypeInfo[]> {
    const pages = await this.#call("DescribeInstanceTypes", (client) =>
      allOf(this.#sdk.paginateDescribeInstanceTypes({ client, pageSize: 100 }, { Filters: filtersOf(filters) })),
    );
    return pages.flatMap(({ InstanceTypes = [] }) => InstanceTypes);
  }

  async offerings(zone: string): Promise<readonly string[]> {
    const request = { LocationType: "availability-zone" as const, Filters: filtersOf({ location: [zone] }) };
    const pages = await this.#call("DescribeInstanceTypeOfferings", (client) =>
      allOf(this.#sdk.paginateDescribeInstanceTypeOfferings({ client, pageSize: 1000 }, { ...request })),
    );
    return pages.flatMap((page) => page.InstanceTypeOfferings ?? []).flatMap(({ InstanceType }) => InstanceType ?? []);
  }

  async image(id: string): Promise<Image | undefined> {
    const command = new this.#sdk.DescribeImagesCommand({ ImageIds: [id] });
    return (await this.#call("DescribeImages", (client) => client.send(command))).Images?.[0];
  }

  async subnets(filters: Filters): Promise<readonly Subnet[]> {
    const pages = await this.#call("DescribeSubnets", (client) =>
      allOf(this.#sdk.paginateDescribeSubnets({ client }, { Filters: filtersOf(filters) })),
    );
    return pages.flatMap(({ Subnets = [] }) => Subnets);
  }

  /** Returns the instance that this call, or an earlier call with the same client token, has launched. */
  async run(request: RunInstancesRequest, mayBegin: MayBegin): Promise<Instance | undefined> {
    const command = new this.#sdk.RunInstancesCommand(request);
    return (await this.#change("RunInstances", command, mayBegin, (client) => client.send(command))).Instances?.[0];
  }

  async start(id: string, mayBegin: MayBegin): Promise<void> {
    const command = new this.#sdk.StartInstancesCommand({ InstanceIds: [id] });
    await this.#change("StartInstances", command, mayBegin, (client) => client.send(command));
  }

  async stop(id: string, how: Pick<StopInstancesRequest, "Force" | "Hibernate">, mayBegin: MayBegin): Promise<void> {
    const command = new this.#sdk.StopInstancesCommand({ InstanceIds: [id], ...how });
    await this.#change("StopInstances", command, mayBegin, (client) => client.send(command));
  }

  async terminate(id: string, mayBegin: MayBegin): Promise<void> {
    const command = new this.#sdk.TerminateInstancesCommand({ InstanceIds: [id] });
    await this.#change("TerminateInstances", command, mayBegin, (client) => client.send(command));
  }

  async cancelSpotRequest(id: string, mayBegin: MayBegin): Promise<void> {
    const command = new this.#sdk.CancelSpotInstanceRequestsCommand({ SpotInstanceRequestIds: [id] });
    await this.#change("CancelSpotInstanceRequests", command, mayBegin, (client) => client.send(command));
  }

  async modify(request: ModifyInstanceAttributeRequest, mayBegin: MayBegin): Promise<void> {
    const command = new this.#sdk.ModifyInstanceAttributeCommand(request);
    await this.#change("ModifyInstanceAttribute", command, mayBegin, (client) => client.send(command));
  }

  async tag(id: string, tags: readonly Tag[], mayBegin: MayBegin): Promise<void> {
    const command = new this.#sdk.CreateTagsCommand({ Resources: [id], Tags: [...tags] });
    await this.#change("CreateTags", command, mayBegin, (client) => client.send(command));
  }

  async untag(id: string, key: string, mayBegin: MayBegin): Promise<void> {
    const command = new this.#sdk.DeleteTagsCommand({ Resources: [id], Tags: [{ Key: key }] });
    await this.#change("DeleteTags", command, mayBegin, (client) => client.send(command));
  }

  close(): void {
    this.#client.destroy();
  }

  /** Pacing and `mayBegin` run inside the SDK's retry loop, so that they apply to each attempt. */
  async #change<Result>(
    action: string,
    command: { readonly middlewareStack: { add(middleware: never, options: never): void } },
    mayBegin: MayBegin,
    send: (client: EC2Client) => Promise<Result>,
  ): Promise<Result> {
    const guard = (next: (args: unknown) => Promise<unknown>) => async (args: unknown) => {
      await this.#pacing.awaitSlot(action);
      mayBegin();
      return next(args).catch((error: unknown) => {
        if (isThrottled(error)) this.#pacing.throttled(action);
        throw error;
      });
    };
    const options = { step: "finalizeRequest", priority: "low", name: "mayBegin" };
    command.middlewareStack.add(guard as never, options as never);
    for (let repeat = 1; ; repeat += 1) {
      try {
        return await this.#call(action, send);
      } catch (error) {
        if (repeat > maxRepeats || !(isThrottled(error) || codeOf(error) === "InvalidInstanceID.NotFound")) throw error;
        await wait(repeat * this.#paceMs);
      }
    }
  }

  /** Rejected credentials are reloaded for one retry, since they may have been rotated. */
  async #call<Result>(action: string, send: (client: EC2Client) => Promise<Result>): Promise<Result> {
    const client = this.#client;
    try {
      return await send(client).catch((error: unknown) => {
        if (!isCredentialsRefusal(error)) throw error;
        // The new client shares the request handler, so calls in progress continue.
        const { requestHandler } = client.config;
        if (this.#client === client) this.#client = new this.#sdk.EC2Client({ ...this.#config, requestHandler });
        return send(this.#client);
      });
    } catch (error) {
      throw cloudFailure(action, this.place, error);
    }
  }
}

/** Escapes `*` and `?`, which are wildcards in a filter. */
export function literalFilter(text: string): string {
  return text.replace(/[*?\\]/g, "\\$&");
}

async function allOf<Page>(pages: AsyncIterable<Page>): Promise<readonly Page[]> {
  const all: Page[] = [];
  for await (const page of pages) all.push(page);
  return all;
}

function filtersOf(filters: Filters) {
  return Object.entries(filters).map(([Name, Values]) => ({ Name, Values: [...Values] }));
}
