import type { Instance } from "@aws-sdk/client-ec2";
import { guestUuid } from "@berth/domain-xml";
import type { Observation, ObservedDomain } from "@berth/model";
import { type InstanceRequest, parseRequest, type Step } from "@berth/planner";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { CloudSettings } from "@berth/runtime/config/berth-config";
import type { Hypervisor, LifecycleEvent, PollOptions, ReadDefinition, XmlResults } from "../hypervisor.ts";
import type { CloudClient } from "./cloud-client.ts";
import { InstanceList, type KnownInstance, listLagMs } from "./instance-list.ts";
import { stateOf, whyStateUnknown } from "./instance-state.ts";
import { InstanceSteps } from "./instance-steps.ts";
import { RecentLaunches } from "./recent-launches.ts";
import { RequestResolver } from "./request-resolver.ts";
import { SpentTokens } from "./spent-tokens.ts";

export interface CloudHypervisorDependencies {
  readonly client: CloudClient;
  /** Definitions of guests that have no instance yet, which connections may share. @default a new map */
  readonly drafts?: Map<string, InstanceRequest>;
}

export interface CloudHypervisorInit {
  readonly uri: string;
  readonly seed: string;
  readonly settings: CloudSettings;
  /** @default 3 s: a state change takes about ten seconds, and polling is rate-limited */
  readonly pollMs?: number;
  /** How long instance lists may lag behind a change. @default 5 minutes */
  readonly lagMs?: number;
  /** Where recent launches and the client tokens of terminated instances are recorded. @default nowhere */
  readonly tokenDirectory?: string;
}

const noXml: XmlResults = { texts: new Map(), refused: new Map() };

export class CloudHypervisor implements Hypervisor {
  readonly uri: string;
  readonly alive = true;
  /** EC2 rate-limits each account and API action; low concurrency rarely reaches the limit. */
  readonly concurrency = { changes: 4, stops: 8 };
  readonly #client: CloudClient;
  readonly #list: InstanceList;
  readonly #resolver: RequestResolver;
  readonly #steps: InstanceSteps;
  readonly #drafts: Map<string, InstanceRequest>;
  readonly #seed: string;
  readonly #listeners = new Set<(event: LifecycleEvent) => void>();
  readonly #mebibytes = new Map<string, number>();
  /** Instances by guest name at the last poll. Every convergence run begins with a poll. */
  #lastPoll: ReadonlyMap<string, readonly KnownInstance[]> = new Map();

  constructor({ client, drafts = new Map() }: CloudHypervisorDependencies, init: CloudHypervisorInit) {
    this.uri = init.uri;
    this.#client = client;
    this.#drafts = drafts;
    this.#seed = init.seed;
    this.#list = new InstanceList({ client }, init);
    this.#resolver = new RequestResolver({ client }, init.settings);
    const deps = {
      client,
      drafts,
      list: this.#list,
      resolver: this.#resolver,
      launches: new RecentLaunches(init.tokenDirectory),
      spent: new SpentTokens(init.tokenDirectory),
    };
    this.#steps = new InstanceSteps(deps, {
      seed: init.seed,
      pollMs: init.pollMs ?? 3_000,
      lagMs: init.lagMs ?? listLagMs,
    });
  }

  async observe({ sizes = false }: PollOptions = {}): Promise<Observation> {
    this.#lastPoll = await this.#list.all();
    if (sizes) await this.#loadSizes();
    const existing = [...this.#lastPoll].map(([name, instances]) => this.#domain(name, instances));
    const drafts = [...this.#drafts.keys()].filter((name) => !this.#lastPoll.has(name));
    return { domains: [...existing, ...drafts.map((name) => this.#domain(name, []))], networks: [] };
  }

  /** Describes an instance as the request that would create it. */
  async domainXml(names: readonly string[]): Promise<XmlResults> {
    const texts = new Map<string, string>();
    const refused = new Map<string, string>();
    for (const name of names) {
      const instances = this.#lastPoll.get(name) ?? [];
      const [instance] = instances;
      const unknown = whyStateUnknown(name, instances);
      const draft = this.#drafts.get(name);
      if (unknown !== undefined) refused.set(name, unknown);
      else if (instance !== undefined) texts.set(name, JSON.stringify(describeInstance(instance)));
      else if (draft !== undefined) texts.set(name, JSON.stringify(draft));
    }
    return { texts, refused };
  }

  /** Returns the request with its missing parameters filled in. Changes nothing in the cloud. */
  async readDefinition(text: string): Promise<ReadDefinition> {
    const parsed = parseRequest(text);
    if ("fault" in parsed) return { refused: parsed.fault };
    try {
      return { xml: JSON.stringify(await this.#resolver.resolve(parsed.request)) };
    } catch (error) {
      if (error instanceof AgentError && error.code !== "HYPERVISOR_LOST") return { refused: reasonOf(error) };
      throw error;
    }
  }

  async perform(step: Step, signal?: AbortSignal, mayBegin: () => void = () => {}): Promise<void> {
    if (!("domain" in step) || step.kind === "create-volume" || step.kind === "grow-volume") {
      throw new AgentError("OPERATION_FAILED", `${this.#client.place} does not support network or volume promises`);
    }
    await this.#steps.perform(step, { signal, mayBegin });
    const change = changes[step.kind];
    if (change === undefined) return;
    const event = { domain: step.domain, uuid: guestUuid(step.domain, this.#seed), change };
    for (const listener of this.#listeners) listener(event);
  }

  /** Reports only changes made through this connection. Other changes are noticed by the next convergence run. */
  async onLifecycle(listener: (event: LifecycleEvent) => void): Promise<() => void> {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  async close(): Promise<void> {
    this.#client.close();
  }

  networkXml = async () => noXml;
  existingVolumes = async () => new Set<string>();
  volumeBytes = async () => new Map<string, number>();
  efiImages = async () => new Set<string>();
  capabilitiesXml = async () => "<capabilities/>";

  /** Looks up the memory of new instance types, because DescribeInstances reports only the type's name. */
  async #loadSizes(): Promise<void> {
    const names = [...this.#lastPoll.values()].flat().flatMap(({ InstanceType }) => InstanceType ?? []);
    const unknown = [...new Set(names)].filter((name) => !this.#mebibytes.has(name));
    if (unknown.length === 0) return;
    for (const { InstanceType, MemoryInfo } of await this.#client.types({ "instance-type": unknown })) {
      if (InstanceType !== undefined) this.#mebibytes.set(InstanceType, MemoryInfo?.SizeInMiB ?? 0);
    }
  }

  #domain(name: string, instances: readonly KnownInstance[]): ObservedDomain {
    const [instance] = instances;
    const unknownReason = whyStateUnknown(name, instances);
    const { CoreCount = 0, ThreadsPerCore = 1 } = instance?.CpuOptions ?? {};
    const vcpus = CoreCount * ThreadsPerCore;
    const memoryKib = 1024 * (this.#mebibytes.get(instance?.InstanceType ?? "") ?? 0);
    return {
      name,
      uuid: guestUuid(name, this.#seed),
      state: instance === undefined ? "shutoff" : domainStates[stateOf(instance)],
      ...(unknownReason !== undefined && { state: "unknown", unknownReason }),
      persistent: true,
      autostart: false,
      managedSave: false,
      vcpus: { current: vcpus, maximum: vcpus },
      memoryKib: { current: memoryKib, maximum: memoryKib },
    };
  }
}

const domainStates = {
  running: "running",
  stopping: "shutting-down",
  stopped: "shutoff",
  suspended: "paused",
  unknown: "unknown",
} as const;

const changes: Readonly<Partial<Record<Step["kind"], LifecycleEvent["change"]>>> = {
  "define-domain": "defined",
  "start-domain": "started",
  "suspend-domain": "suspended",
  "resume-domain": "resumed",
  "shutdown-domain": "stopped",
  "destroy-domain": "stopped",
  "undefine-domain": "undefined",
};

/** Returns RunInstances parameters, plus `ElasticIps`, which the plan mentions when it deletes the instance. */
function describeInstance(instance: Instance): InstanceRequest {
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
