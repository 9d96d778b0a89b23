/**
 * A minimal model of libvirt, sufficient to perform a plan and observe the result. It is as strict as libvirt: it
 * starts no active domain and resumes only paused ones. It also adds libvirt's defaults, so that a planner that
 * compares too much never converges.
 */
import {
  attributeOf,
  childNamed,
  childrenNamed,
  descend,
  domainSize,
  newElement,
  parseXml,
  sizeKib,
  textOf,
  withAttribute,
  withChild,
  withGeneratedValues,
  withText,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import type { DomainState, EnvironmentPromise, Observation } from "@berth/model";
import type { AppliedDefinition, DefinitionRecords, FetchedXml, NeededXml, Step } from "@berth/planner";

export interface ModelDomain {
  uuid: string;
  state: DomainState;
  /** The persistent definition; absent for a transient domain. */
  inactive: XmlElement | undefined;
  /** The live definition; absent for a domain that is off. */
  active: XmlElement | undefined;
  autostart: boolean;
  managedSave: boolean;
  /** Whether the guest releases memory and vCPUs on request. */
  cooperative: boolean;
}

export interface ModelNetwork {
  uuid: string;
  inactive: XmlElement | undefined;
  active: XmlElement | undefined;
  autostart: boolean;
}

export class LibvirtModel {
  readonly domains = new Map<string, ModelDomain>();
  readonly networks = new Map<string, ModelNetwork>();
  readonly volumes = new Set<string>();
  readonly volumeBytes = new Map<string, number>();
  readonly applied = new Map<string, AppliedDefinition>();
  #serial = 0;

  /** Returns the applied and normalized definitions for the promises. */
  knowledge(promises: readonly EnvironmentPromise[]): NonNullable<FetchedXml["definitions"]> {
    const of = (kind: EnvironmentPromise["kind"]): DefinitionRecords => {
      const named = promises.filter((promise) => promise.kind === kind);
      const applied = named.flatMap(({ name }) => {
        const known = this.applied.get(`${kind} ${name}`);
        return known === undefined ? [] : [[name, known] as const];
      });
      const readings = named.flatMap(({ name, resources }) => {
        const object = (kind === "guest" ? this.domains : this.networks).get(name);
        const observed = object?.inactive ?? object?.active;
        const wanted = parseXml(resources.spec?.xml ?? "");
        if (observed === undefined || !wanted.ok) return [];
        const known = parseXml(this.applied.get(`${kind} ${name}`)?.stated ?? "");
        const before = known.ok ? this.#read(known.root, observed) : undefined;
        const now = this.#read(wanted.root, observed, known.ok ? known.root : undefined);
        return [[name, { now, ...(before === undefined ? {} : { before }) }] as const];
      });
      return { applied: new Map(applied), readings: new Map(readings) };
    };
    return { domains: of("guest"), networks: of("network") };
  }

  #read(stated: XmlElement, observed: XmlElement, before?: XmlElement): string {
    const chosen = withGeneratedValues(stated, observed, before);
    return writeXml(stated.name === "network" ? chosen : this.#filledIn(chosen, ""));
  }

  /** Performs a step. For a best-effort live change, returns the error message instead of throwing. */
  attempt(step: Step): string | undefined {
    if (step.asks === undefined) {
      this.perform(step);
      return undefined;
    }
    try {
      this.perform(step);
      return undefined;
    } catch (error) {
      return error instanceof Error ? error.message : String(error);
    }
  }

  /** Returns what a poll would report. Sizes are 0, because not every driver reports them. */
  observe(): Observation {
    return {
      domains: [...this.domains].map(([name, domain]) => ({
        name,
        uuid: domain.uuid,
        state: domain.state,
        persistent: domain.inactive !== undefined,
        autostart: domain.autostart,
        managedSave: domain.managedSave,
        vcpus: { current: 0, maximum: 0 },
        memoryKib: { current: 0, maximum: 0 },
      })),
      networks: [...this.networks].map(([name, network]) => ({
        name,
        uuid: network.uuid,
        active: network.active !== undefined,
        persistent: network.inactive !== undefined,
        autostart: network.autostart,
      })),
    };
  }

  /** Returns exactly what was requested, so that anything the planner forgot to request is missing. */
  fetch(needed: NeededXml): FetchedXml {
    const texts = (objects: ReadonlyMap<string, ModelDomain | ModelNetwork>, names: NeededXml["domains"]) => ({
      inactive: new Map(
        names.inactive.flatMap((name) => {
          const object = objects.get(name);
          const xml = object?.inactive ?? object?.active;
          return xml === undefined ? [] : [[name, writeXml(xml)] as const];
        }),
      ),
      active: new Map(
        names.active.flatMap((name) => {
          const xml = objects.get(name)?.active;
          return xml === undefined ? [] : [[name, writeXml(xml)] as const];
        }),
      ),
    });
    return {
      domains: texts(this.domains, needed.domains),
      networks: texts(this.networks, needed.networks),
      existingVolumes: new Set(needed.volumes.filter((path) => this.volumes.has(path))),
      volumeBytes: this.volumeBytes,
    };
  }

  perform(step: Step): void {
    if ("network" in step) this.#performOnNetwork(step);
    else if (step.kind === "create-volume") this.#createVolume(step.path);
    else if (step.kind === "grow-volume") this.volumeBytes.set(step.path, step.capacityBytes);
    else if (step.kind === "define-domain") this.define(step.domain, step.xml);
    else this.#performOnDomain(step, this.#domain(step.domain));
  }

  define(name: string, xml: string): ModelDomain {
    const before = this.domains.get(name);
    const uuid = before?.uuid ?? this.#newUuid();
    const inactive = this.#filledIn(read(xml, name, before?.uuid), uuid);
    const state = before?.state ?? "shutoff";
    const rest = { autostart: false, managedSave: false, cooperative: true };
    const stated = childNamed(inactive, "uuid");
    const domain = {
      ...rest,
      ...before,
      uuid: stated === undefined ? uuid : textOf(stated),
      inactive,
      state,
      active: before?.active,
    };
    this.domains.set(name, domain);
    return domain;
  }

  defineNetwork(name: string, xml: string): ModelNetwork {
    const before = this.networks.get(name);
    const uuid = before?.uuid ?? this.#newUuid();
    const inactive = withChild(read(xml, name, before?.uuid), newElement("uuid", {}, [uuid]));
    const network = { autostart: false, active: undefined, ...before, uuid, inactive };
    this.networks.set(name, network);
    return network;
  }

  #performOnDomain(
    step: Exclude<Step, { network: string } | { kind: "create-volume" | "grow-volume" | "define-domain" }>,
    domain: ModelDomain,
  ): void {
    switch (step.kind) {
      case "start-domain":
        expectState(domain, ["shutoff"], step.kind);
        if (step.discardSave) domain.managedSave = false;
        domain.managedSave = false;
        domain.active = domain.inactive === undefined ? undefined : this.#atStart(domain.inactive);
        domain.state = step.paused ? "paused" : "running";
        return;
      case "resume-domain":
        expectState(domain, ["paused"], step.kind);
        domain.state = "running";
        return;
      case "wake-domain":
        expectState(domain, ["pm-suspended"], step.kind);
        domain.state = "running";
        return;
      case "suspend-domain":
        expectState(domain, ["running", "blocked"], step.kind);
        domain.state = "paused";
        return;
      case "shutdown-domain":
        expectState(domain, ["running", "blocked", "shutting-down"], step.kind);
        this.#stop(step.domain, domain);
        return;
      case "destroy-domain":
        expectState(domain, ["running", "paused", "crashed", "pm-suspended"], step.kind);
        this.#stop(step.domain, domain);
        return;
      case "undefine-domain":
        expectState(domain, ["shutoff"], step.kind);
        this.domains.delete(step.domain);
        return;
      case "remove-managed-save":
        domain.managedSave = false;
        return;
      case "set-domain-autostart":
        if (domain.inactive === undefined) throw new Error("a transient domain has no autostart");
        domain.autostart = step.autostart;
        return;
      case "change-device":
      case "set-metadata":
      case "limit-disk":
      case "limit-guest":
        throw new Error(`no ${step.kind} here`);
      case "set-vcpus":
        if (step.config) domain.inactive = withVcpus(domain.inactive, step.count);
        if (step.live) domain.active = this.#pluggedVcpus(domain, step.count);
        return;
      case "set-memory":
        if (step.config) throw new Error("the planner changes configured memory by definition");
        domain.active = ballooned(domain, step.kib);
        return;
    }
  }

  #performOnNetwork(step: Extract<Step, { network: string }>): void {
    if (step.kind === "define-network") {
      this.defineNetwork(step.network, step.xml);
      return;
    }
    const network = this.networks.get(step.network);
    if (network === undefined) throw new Error(`no network ${step.network}`);
    switch (step.kind) {
      case "start-network":
        if (network.active !== undefined) throw new Error("the network is active");
        network.active = network.inactive;
        return;
      case "stop-network":
        if (network.active === undefined) throw new Error("the network is not active");
        network.active = undefined;
        if (network.inactive === undefined) this.networks.delete(step.network);
        return;
      case "update-network":
        throw new Error(`no ${step.kind} here`);
      case "undefine-network":
        if (network.active !== undefined) throw new Error("the network is active");
        this.networks.delete(step.network);
        return;
      case "set-network-autostart":
        network.autostart = step.autostart;
        return;
    }
  }

  #createVolume(path: string): void {
    if (this.volumes.has(path)) throw new Error(`${path} exists`);
    this.volumes.add(path);
  }

  #domain(name: string): ModelDomain {
    const domain = this.domains.get(name);
    if (domain === undefined) throw new Error(`no domain ${name}`);
    return domain;
  }

  #stop(name: string, domain: ModelDomain): void {
    domain.state = "shutoff";
    domain.active = undefined;
    if (domain.inactive === undefined) this.domains.delete(name);
  }

  #newUuid(): string {
    this.#serial += 1;
    return `00000000-0000-4000-8000-${String(this.#serial).padStart(12, "0")}`;
  }

  #filledIn(xml: XmlElement, uuid: string): XmlElement {
    const memory = childNamed(xml, "memory") ?? newElement("memory", {}, ["1048576"]);
    const kib = String(sizeKib(memory) ?? 0);
    const current = childNamed(xml, "currentMemory");
    let domain = childNamed(xml, "uuid") === undefined ? withChild(xml, newElement("uuid", {}, [uuid])) : xml;
    domain = withChild(domain, newElement("memory", { unit: "KiB" }, [kib]));
    const currentKib = String((current && sizeKib(current)) ?? kib);
    domain = withChild(domain, newElement("currentMemory", { unit: "KiB" }, [currentKib]));
    const os = childNamed(domain, "os") ?? newElement("os", {}, [newElement("type", {}, ["hvm"])]);
    const type = childNamed(os, "type");
    if (type !== undefined && attributeOf(type, "machine") === "pc") {
      domain = withChild(domain, withChild(os, withAttribute(type, "machine", "pc-i440fx-7.2")));
    }
    return withChild(domain, this.#filledDevices(childNamed(domain, "devices") ?? newElement("devices")));
  }

  /** Moves interfaces after the other devices, and adds MAC addresses, PCI addresses and a balloon. */
  #filledDevices(devices: XmlElement): XmlElement {
    const interfaces = childrenNamed(devices, "interface").map((device) => {
      if (childNamed(device, "mac") !== undefined) return device;
      this.#serial += 1;
      const address = `52:54:00:00:00:${String(this.#serial % 100).padStart(2, "0")}`;
      return withChild(device, newElement("mac", { address }));
    });
    const others = devices.children.filter((node) => typeof node !== "string" && node.name !== "interface");
    const withAddress = [...others, ...interfaces].map((node, index) => {
      if (typeof node === "string" || descend(node, "address") !== undefined) return node;
      return withChild(node, newElement("address", { type: "pci", slot: `0x${index.toString(16)}` }));
    });
    const filled = { ...devices, children: withAddress };
    const hasBalloon = childNamed(filled, "memballoon") !== undefined;
    return hasBalloon ? filled : withChild(filled, newElement("memballoon", { model: "virtio" }));
  }

  /** Rounds memory up to whole MiB, as a start does. */
  #atStart(inactive: XmlElement): XmlElement {
    const kib = Math.ceil(domainSize(inactive).memoryKib / 1024) * 1024;
    const domain = withChild(inactive, newElement("memory", { unit: "KiB" }, [String(kib)]));
    return withChild(domain, newElement("currentMemory", { unit: "KiB" }, [String(kib)]));
  }

  #pluggedVcpus(domain: ModelDomain, count: number): XmlElement | undefined {
    if (domain.active === undefined) throw new Error("no live processors in a domain that is off");
    const size = domainSize(domain.active);
    if (count > size.vcpusMaximum) throw new Error("more processors than the maximum");
    if (count < size.vcpusCurrent && !domain.cooperative) throw new Error("the guest keeps its processors");
    return withVcpus(domain.active, count);
  }
}

function withVcpus(domain: XmlElement | undefined, count: number): XmlElement | undefined {
  if (domain === undefined) return undefined;
  const { vcpusMaximum } = domainSize(domain);
  const current = count === vcpusMaximum ? undefined : String(count);
  return withChild(domain, newElement("vcpu", { current }, [String(vcpusMaximum)]));
}

function ballooned(domain: ModelDomain, kib: number): XmlElement | undefined {
  if (domain.active === undefined) throw new Error("no balloon in a domain that is off");
  const size = domainSize(domain.active);
  if (kib > size.memoryKib || !size.balloon) throw new Error("the balloon cannot do that");
  return domain.cooperative
    ? withChild(domain.active, newElement("currentMemory", { unit: "KiB" }, [String(kib)]))
    : domain.active;
}

function read(xml: string, name: string, uuid: string | undefined): XmlElement {
  const parse = parseXml(xml);
  if (!parse.ok) throw new Error(parse.problem.message);
  const stated = childNamed(parse.root, "uuid");
  if (textOf(childNamed(parse.root, "name") ?? withText(parse.root, "")) !== name) throw new Error("another name");
  if (uuid !== undefined && (stated === undefined || textOf(stated) !== uuid))
    throw new Error("already exists with another UUID");
  return parse.root;
}

function expectState(domain: ModelDomain, states: readonly DomainState[], what: string): void {
  if (!states.includes(domain.state)) throw new Error(`${what} of a domain that is ${domain.state}`);
}
