/** A region of EC2 or of a compatible cloud. Its guests are instances; it has no managed networks. */
import { guestUuid } from "@berth/domain-xml";
import type { Observation, ObservedDomain } from "@berth/model";
import { type InstanceRequest, parseRequest, type Step } from "@berth/planner";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { CloudSettings } from "@berth/runtime/config/berth-config";
import type { Hypervisor, LifecycleEvent, PollOptions, ReadDefinition, XmlAnswers } from "../hypervisor.ts";
import type { CloudClient } from "./cloud-client.ts";
import { InstanceList, type KnownInstance } from "./instance-list.ts";
import { InstanceSteps, severalText, stateOf } from "./instance-steps.ts";
import { RequestResolver } from "./request-resolver.ts";

export interface CloudHypervisorComponents {
  readonly client: CloudClient;
  /** Shared by connections that are to see each other's definitions without an instance. @default its own */
  readonly drafts?: Map<string, InstanceRequest>;
}

export interface CloudHypervisorInit {
  readonly uri: string;
  readonly seed: string;
  readonly settings: CloudSettings;
  /** @default 3 s: a state change takes about ten seconds, and polling is rate-limited */
  readonly pollMs?: number;
}

const nothingTold: XmlAnswers = { texts: new Map(), refused: new Map() };

export class CloudHypervisor implements Hypervisor {
  readonly uri: string;
  readonly alive = true;
  /** EC2 rate-limits each account and kind of call; low concurrency rarely reaches the limit. */
  readonly concurrency = { changes: 4, stops: 8 };
  readonly #client: CloudClient;
  readonly #list: InstanceList;
  readonly #resolver: RequestResolver;
  readonly #steps: InstanceSteps;
  readonly #drafts: Map<string, InstanceRequest>;
  readonly #seed: string;
  readonly #listeners = new Set<(event: LifecycleEvent) => void>();
  /** Memory by type. */
  readonly #mebibytes = new Map<string, number>();
  /** As of the last poll, with which every convergence run begins. */
  #seen: ReadonlyMap<string, readonly KnownInstance[]> = new Map();

  constructor({ client, drafts = new Map() }: CloudHypervisorComponents, init: CloudHypervisorInit) {
    this.uri = init.uri;
    this.#client = client;
    this.#drafts = drafts;
    this.#seed = init.seed;
    this.#list = new InstanceList({ client }, init);
    this.#resolver = new RequestResolver({ client }, init.settings);
    const deps = { client, drafts, list: this.#list, resolver: this.#resolver };
    this.#steps = new InstanceSteps(deps, { seed: init.seed, pollMs: init.pollMs ?? 3_000 });
  }

  async observe({ sizes = false }: PollOptions = {}): Promise<Observation> {
    this.#seen = await this.#list.all();
    if (sizes) await this.#learnSizes();
    const there = [...this.#seen].map(([name, [instance]]) => this.#domain(name, instance));
    const drafts = [...this.#drafts.keys()].filter((name) => !this.#seen.has(name));
    return { domains: [...there, ...drafts.map((name) => this.#domain(name, undefined))], networks: [] };
  }

  /** Describes an instance as the request that would create it. */
  async domainXml(names: readonly string[]): Promise<XmlAnswers> {
    const texts = new Map<string, string>();
    const refused = new Map<string, string>();
    for (const name of names) {
      const [instance, ...others] = this.#seen.get(name) ?? [];
      const draft = this.#drafts.get(name);
      if (instance !== undefined && others.length > 0) refused.set(name, severalText(name, [instance, ...others]));
      else if (instance !== undefined) texts.set(name, JSON.stringify(asRequest(instance)));
      else if (draft !== undefined) texts.set(name, JSON.stringify(draft));
    }
    return { texts, refused };
  }

  /** The request with its gaps filled. Nothing is changed by that. */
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
      throw new AgentError("OPERATION_FAILED", `${this.#client.place} has no networks and volumes of Berth's`);
    }
    await this.#steps.perform(step, { signal, mayBegin });
    const change = changes[step.kind];
    if (change === undefined) return;
    const event = { domain: step.domain, uuid: guestUuid(step.domain, this.#seed), change };
    for (const listener of this.#listeners) listener(event);
  }

  /** Of what was done through this connection. What others do is seen at the next pass. */
  async onLifecycle(listener: (event: LifecycleEvent) => void): Promise<() => void> {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  async close(): Promise<void> {
    this.#client.close();
  }

  networkXml = async () => nothingTold;
  existingVolumes = async () => new Set<string>();
  volumeBytes = async () => new Map<string, number>();
  efiImages = async () => new Set<string>();
  capabilitiesXml = async () => "<capabilities/>";

  /** EC2 reports only the name of an instance type, not its memory. */
  async #learnSizes(): Promise<void> {
    const names = [...this.#seen.values()].flat().flatMap(({ InstanceType }) => InstanceType ?? []);
    const unknown = [...new Set(names)].filter((name) => !this.#mebibytes.has(name));
    if (unknown.length === 0) return;
    for (const { InstanceType, MemoryInfo } of await this.#client.types({ "instance-type": unknown })) {
      if (InstanceType !== undefined) this.#mebibytes.set(InstanceType, MemoryInfo?.SizeInMiB ?? 0);
    }
  }

  #domain(name: string, instance: KnownInstance | undefined): ObservedDomain {
    const { CoreCount = 0, ThreadsPerCore = 1 } = instance?.CpuOptions ?? {};
    const vcpus = CoreCount * ThreadsPerCore;
    const memoryKib = 1024 * (this.#mebibytes.get(instance?.InstanceType ?? "") ?? 0);
    return {
      name,
      uuid: guestUuid(name, this.#seed),
      state: instance === undefined ? "shutoff" : domainStates[stateOf(instance)],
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

function asRequest(instance: KnownInstance): InstanceRequest {
  const { InstanceId, ImageId, InstanceType, SubnetId, PrivateIpAddress, KeyName, HibernationOptions, Tags } = instance;
  // An address that belongs to the account and not to the instance outlives it.
  const elastic = (instance.NetworkInterfaces ?? []).flatMap(({ Association: address }) =>
    address?.PublicIp === undefined || address.IpOwnerId === "amazon" ? [] : [address.PublicIp],
  );
  return {
    ...{ InstanceId, ImageId, InstanceType, SubnetId, PrivateIpAddress, KeyName, HibernationOptions },
    BlockDeviceMappings: instance.BlockDeviceMappings,
    TagSpecifications: [{ ResourceType: "instance", Tags }],
    ...(elastic.length > 0 && { ElasticIps: elastic }),
  };
}
