/**
 * A fake EC2 account that implements the instance calls of the public API reference, with their failure modes. State
 * changes take time, new instances are not listed for a while, and a client token identifies one instance per zone.
 */
import { createHash, randomBytes } from "node:crypto";
import { describeImages, describeOfferings, describeSubnets, describeTypes, types } from "./cloud-catalog.ts";
import { type FormNode, itemsIn, nodeIn, page, type ResponseValue, textIn } from "./query-form.ts";

export class Refusal extends Error {
  readonly code: string;
  readonly status: number;

  constructor(code: string, message: string, status = 400) {
    super(message);
    this.code = code;
    this.status = status;
  }
}

export interface AccountTiming {
  /** Time spent in `pending` and `stopping`. @default 5 */
  readonly stepMs: number;
  /** Time until a new instance is listed. @default 0 */
  readonly lateMs: number;
  /** Time until the cloud forces off a guest that ignores the shutdown request. @default 500 */
  readonly forceStopMs: number;
}

type StateName = "pending" | "running" | "stopping" | "stopped" | "terminated";
const codes = { pending: 0, running: 16, terminated: 48, stopping: 64, stopped: 80 };

export interface AccountInstance {
  readonly id: string;
  readonly image: string;
  readonly token: string | undefined;
  readonly subnet: string;
  readonly address: string;
  readonly key: string | undefined;
  readonly rootGib: number;
  readonly request: FormNode;
  readonly launchedMs: number;
  readonly hibernates: boolean;
  readonly tags: Map<string, string>;
  readonly disks: Map<string, { readonly volume: string; deleted: boolean }>;
  type: string;
  state: StateName;
  next?: { readonly state: StateName; readonly atMs: number };
  /** How the instance was last stopped. */
  stopped?: "hibernated" | "forced" | "asked";
  reason?: string;
  /** Overrides the state name in responses. */
  shownState?: string | undefined;
  /** Hides the instance from lists, as EC2 does an hour after termination. */
  unlisted?: boolean;
}

export class CloudAccount {
  readonly instances = new Map<string, AccountInstance>();
  readonly timing: AccountTiming;
  readonly withdrawnImages = new Set<string>();
  readonly cancelledSpotRequests: string[] = [];
  /** While set, starts and launches are accepted and then fail with this reason. */
  startFailure: string | undefined;
  readonly #tokens = new Map<string, { readonly print: string; readonly instance: AccountInstance }>();

  constructor(timing: Partial<AccountTiming> = {}) {
    this.timing = { stepMs: 5, lateMs: 0, forceStopMs: 500, ...timing };
  }

  named(name: string): readonly AccountInstance[] {
    return this.#settled().filter(({ tags, state }) => tags.get("Name") === name && state !== "terminated");
  }

  handle(action: string, form: FormNode): ResponseValue {
    const actions: Readonly<Record<string, (form: FormNode) => ResponseValue>> = {
      RunInstances: (request) => this.#run(request),
      DescribeInstances: (request) => this.#describe(request),
      StartInstances: (request) => this.#each(request, (instance) => this.#start(instance)),
      StopInstances: (request) => this.#each(request, (instance) => this.#stop(instance, request)),
      TerminateInstances: (request) => this.#each(request, (instance) => this.#terminate(instance)),
      ModifyInstanceAttribute: (request) => this.#modify(request),
      CreateTags: (request) => this.#tag(request, (tags, key, value) => void tags.set(key, value)),
      DeleteTags: (request) => this.#tag(request, (tags, key) => void tags.delete(key)),
      DescribeInstanceTypes: describeTypes,
      DescribeInstanceTypeOfferings: describeOfferings,
      DescribeImages: (request) => describeImages(request, this.withdrawnImages),
      CancelSpotInstanceRequests: (request) => {
        this.cancelledSpotRequests.push(...itemsIn<string>(request, "SpotInstanceRequestId"));
        return {};
      },
      DescribeSubnets: describeSubnets,
    };
    const handler = actions[action];
    if (handler === undefined)
      throw new Refusal("InvalidAction", `The action ${action} is not valid for this web service.`);
    return handler(form);
  }

  #run(request: FormNode): ResponseValue {
    const { ClientToken, ...rest } = request;
    const token = typeof ClientToken === "string" ? ClientToken : undefined;
    const print = createHash("sha256").update(JSON.stringify(rest)).digest("hex");
    const zonalToken = `${token} ${zoneOf(request)}`;
    const earlier = this.#tokens.get(zonalToken);
    if (earlier !== undefined) {
      if (earlier.print !== print) {
        throw new Refusal("IdempotentParameterMismatch", "The client token was used with other parameters");
      }
      if (settle(earlier.instance).state !== "terminated") return reservation([earlier.instance]);
      throw new Refusal("IdempotentInstanceTerminated", "The instance of this client token is terminated");
    }
    const instance = this.#newInstance(request, token);
    this.instances.set(instance.id, instance);
    this.#boot(instance, "terminated");
    if (token !== undefined) this.#tokens.set(zonalToken, { print, instance });
    return reservation([instance]);
  }

  #newInstance(request: FormNode, token: string | undefined): AccountInstance {
    const [image = "", type = ""] = [textIn(request, "ImageId"), textIn(request, "InstanceType")];
    if (!/^ami-[0-9a-f]{8,17}$/.test(image)) throw new Refusal("InvalidAMIID.Malformed", `Invalid id: "${image}"`);
    if (types[type] === undefined)
      throw new Refusal("InvalidParameterValue", `Invalid value '${type}' for InstanceType.`);
    const address = textIn(request, "PrivateIpAddress");
    const holder = this.#settled().find((other) => other.address === address && other.state !== "terminated");
    if (holder !== undefined) {
      throw new Refusal("InvalidIPAddress.InUse", `Address ${address} is in use by ${holder.tags.get("Name")}.`);
    }
    const own = itemsIn<FormNode>(request, "TagSpecification").find(
      (one) => textIn(one, "ResourceType") === "instance",
    );
    const disks = itemsIn<FormNode>(request, "BlockDeviceMapping").map((disk) => {
      const deleted = textIn(nodeIn(disk, "Ebs"), "DeleteOnTermination") !== "false";
      return [textIn(disk, "DeviceName") ?? "", { volume: `vol-0${randomBytes(8).toString("hex")}`, deleted }] as const;
    });
    return {
      id: `i-0${randomBytes(8).toString("hex")}`,
      image,
      type,
      token,
      launchedMs: performance.now(),
      subnet: textIn(request, "SubnetId") ?? "subnet-00000001",
      address: address ?? `10.0.0.${4 + this.instances.size}`,
      key: textIn(request, "KeyName"),
      rootGib: Number(textIn(nodeIn(itemsIn<FormNode>(request, "BlockDeviceMapping")[0], "Ebs"), "VolumeSize") ?? 8),
      hibernates: textIn(nodeIn(request, "HibernationOptions"), "Configured") === "true",
      tags: new Map(itemsIn<FormNode>(own, "Tag").map((tag) => [textIn(tag, "Key") ?? "", textIn(tag, "Value") ?? ""])),
      disks: new Map(disks.length > 0 ? disks : [["/dev/xvda", { volume: "vol-00000001", deleted: true }]]),
      state: "pending",
      request,
    };
  }

  #describe(request: FormNode): ResponseValue {
    const filters = itemsIn<FormNode>(request, "Filter");
    const found = this.#settled().filter(
      (instance) =>
        instance.unlisted !== true &&
        performance.now() >= instance.launchedMs + this.timing.lateMs &&
        filters.every((filter) => fits(instance, filter)),
    );
    const { items, nextToken } = page(found, request);
    return { reservationSet: items.map((instance) => reservation([instance])), nextToken };
  }

  #start(instance: AccountInstance): void {
    if (instance.state === "running" || instance.state === "pending") return;
    if (instance.state !== "stopped") throw incorrectState(instance, "started");
    this.#boot(instance, "stopped");
  }

  #boot(instance: AccountInstance, afterFailure: StateName): void {
    this.#transition(instance, "pending", this.startFailure === undefined ? "running" : afterFailure);
    instance.reason = this.startFailure ?? "";
  }

  #stop(instance: AccountInstance, request: FormNode): void {
    const [force, hibernate] = [textIn(request, "Force") === "true", textIn(request, "Hibernate") === "true"];
    if (hibernate && !instance.hibernates) {
      throw new Refusal("UnsupportedHibernationConfiguration", `${instance.id} is not configured for hibernation`);
    }
    if (isSpot(instance)) throw new Refusal("UnsupportedOperation", "A one-time Spot instance cannot be stopped");
    if (textIn(instance.request, "DisableApiStop") === "true")
      throw new Refusal("OperationNotPermitted", "It is protected");
    if (instance.state === "stopped" || (instance.state === "stopping" && !force)) return;
    if (instance.state === "terminated" || instance.state === "pending") throw incorrectState(instance, "stopped");
    instance.stopped = hibernate ? "hibernated" : force ? "forced" : "asked";
    const ignoresShutdown = instance.tags.has("deaf") && !force;
    this.#transition(instance, "stopping", "stopped", ignoresShutdown ? this.timing.forceStopMs : this.timing.stepMs);
  }

  #terminate(instance: AccountInstance): void {
    if (textIn(instance.request, "DisableApiTermination") === "true")
      throw new Refusal("OperationNotPermitted", "It is protected");
    instance.state = "terminated";
    delete instance.next;
  }

  #modify(request: FormNode): ResponseValue {
    const [instance] = this.#named([textIn(request, "InstanceId") ?? ""]);
    const type = textIn(nodeIn(request, "InstanceType"), "Value");
    if (instance === undefined) return { return: false };
    if (type !== undefined) {
      if (instance.state !== "stopped") throw incorrectState(instance, "changed: it is not stopped");
      instance.type = type;
    }
    for (const disk of itemsIn<FormNode>(request, "BlockDeviceMapping")) {
      const known = instance.disks.get(textIn(disk, "DeviceName") ?? "");
      if (known !== undefined) known.deleted = textIn(nodeIn(disk, "Ebs"), "DeleteOnTermination") !== "false";
    }
    return { return: true };
  }

  #tag(request: FormNode, change: (tags: Map<string, string>, key: string, value: string) => void): ResponseValue {
    for (const { tags } of this.#named(itemsIn<string>(request, "ResourceId"))) {
      for (const tag of itemsIn<FormNode>(request, "Tag"))
        change(tags, textIn(tag, "Key") ?? "", textIn(tag, "Value") ?? "");
    }
    return { return: true };
  }

  #each(request: FormNode, handler: (instance: AccountInstance) => void): ResponseValue {
    const named = this.#named(itemsIn<string>(request, "InstanceId"));
    for (const instance of named) handler(instance);
    return { instancesSet: named.map(({ id, state }) => ({ instanceId: id, currentState: stateResponse(state) })) };
  }

  #named(ids: readonly string[]): readonly AccountInstance[] {
    return ids.map((id) => {
      const instance = this.instances.get(id);
      if (instance === undefined)
        throw new Refusal("InvalidInstanceID.NotFound", `The instance ID '${id}' does not exist`);
      return settle(instance);
    });
  }

  #settled(): readonly AccountInstance[] {
    return [...this.instances.values()].map(settle);
  }

  #transition(instance: AccountInstance, through: StateName, state: StateName, ms = this.timing.stepMs): void {
    instance.state = through;
    instance.next = { state, atMs: performance.now() + ms };
  }
}

/** Completes a pending state change if it is due. Timed changes are applied lazily, on access. */
function settle(instance: AccountInstance): AccountInstance {
  if (instance.next === undefined || performance.now() < instance.next.atMs) return instance;
  instance.state = instance.next.state;
  delete instance.next;
  return instance;
}

/** The zone's letter, or an empty string if the request names no zone. A subnet's ID ends in its zone's letter. */
function zoneOf(request: FormNode): string {
  const subnet = textIn(request, "SubnetId") ?? textIn(itemsIn<FormNode>(request, "NetworkInterface")[0], "SubnetId");
  return (subnet ?? textIn(nodeIn(request, "Placement"), "AvailabilityZone") ?? "").slice(-1);
}

function isSpot({ request }: AccountInstance): boolean {
  return textIn(nodeIn(request, "InstanceMarketOptions"), "MarketType") === "spot";
}

function incorrectState({ id }: AccountInstance, what: string): Refusal {
  return new Refusal("IncorrectInstanceState", `The instance '${id}' cannot be ${what}.`);
}

function stateResponse(name: StateName): ResponseValue {
  return { code: codes[name], name };
}

function reservation(instances: readonly AccountInstance[]): ResponseValue {
  return {
    reservationId: "r-00000001",
    instancesSet: instances.map((instance) => ({
      instanceId: instance.id,
      imageId: instance.image,
      instanceType: instance.type,
      subnetId: instance.subnet,
      privateIpAddress: instance.address,
      clientToken: instance.token,
      instanceState: instance.shownState === undefined ? stateResponse(instance.state) : { name: instance.shownState },
      stateReason: instance.reason ? { message: instance.reason } : undefined,
      architecture: "x86_64",
      placement: { availabilityZone: `test-1${instance.subnet.at(-1)}` },
      groupSet: itemsIn<string>(instance.request, "SecurityGroupId").map((groupId) => ({ groupId })),
      ...(isSpot(instance) && { instanceLifecycle: "spot", spotInstanceRequestId: `sir-${instance.id}` }),
      hibernationOptions: { configured: instance.hibernates },
      cpuOptions: { coreCount: (types[instance.type]?.[0] ?? 2) / 2, threadsPerCore: 2 },
      blockDeviceMapping: [...instance.disks].map(([deviceName, { volume, deleted }]) => ({
        deviceName,
        ebs: { volumeId: volume, deleteOnTermination: deleted },
      })),
      tagSet: [...instance.tags].map(([key, value]) => ({ key, value })),
    })),
  };
}

function fits(instance: AccountInstance, filter: FormNode): boolean {
  const name = textIn(filter, "Name") ?? "";
  const plain: Record<string, string | undefined> = { "client-token": instance.token, "instance-id": instance.id };
  const value = name.startsWith("tag:") ? instance.tags.get(name.slice(4)) : plain[name];
  if (!name.startsWith("tag:") && !(name in plain))
    throw new Refusal("InvalidParameterValue", `The filter '${name}' is invalid`);
  return value !== undefined && itemsIn<string>(filter, "Value").some((pattern) => asPattern(pattern).test(value));
}

function asPattern(text: string): RegExp {
  const parts = text.match(/\\.|[^\\]/gsu) ?? [];
  const plain = (sign: string) => sign.replace(/[\\^$.*+?()[\]{}|/]/g, "\\$&");
  return new RegExp(
    `^${parts.map((part) => (part === "*" ? ".*" : part === "?" ? "." : plain(part.at(-1) ?? ""))).join("")}$`,
    "su",
  );
}
