/** The driver for type `esx`: an ESX host or a vCenter. Its guests run remotely, not on this host. */
import { setTimeout as delay } from "node:timers/promises";
import {
  machineElement,
  newElement,
  parseXml,
  readMachine,
  readSwitch,
  switchElement,
  textOf,
  uuidElement,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import type { Observation } from "@berth/model";
import type { DomainStep, Step } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import type { Hypervisor, PollOptions, ReadDefinition, XmlResults, XmlView } from "../hypervisor.ts";
import { AutostartList } from "./autostart-list.ts";
import type { ListedGuest } from "./guest-listing.ts";
import { VirtualSwitches } from "./virtual-switches.ts";
import { VsphereDisks } from "./vsphere-disks.ts";
import { VsphereFault } from "./vsphere-faults.ts";
import { VsphereGuests } from "./vsphere-guests.ts";
import { VsphereLocations } from "./vsphere-locations.ts";
import { type SessionOptions, VsphereSession } from "./vsphere-session.ts";
import { readTarget } from "./vsphere-target.ts";
import { runTask } from "./vsphere-tasks.ts";

/** Fixed capabilities in libvirt's format, which vSphere does not provide. */
const capabilities = `<capabilities><host><cpu><arch>x86_64</arch></cpu></host>
<guest><os_type>hvm</os_type><arch name='x86_64'><domain type='vmware'/></arch></guest></capabilities>`;

type StepOf<Kind extends Step["kind"]> = Extract<Step, { readonly kind: Kind }>;

const shutdownPollMs = 1000;

/** Connects to vSphere and logs in. @throws AgentError HYPERVISOR_UNREACHABLE */
export async function openVsphere(uri: string, options?: SessionOptions): Promise<Hypervisor> {
  return new VsphereHypervisor(await VsphereSession.open(readTarget(uri), options));
}

class VsphereHypervisor implements Hypervisor {
  readonly #session: VsphereSession;
  readonly #guests: VsphereGuests;
  readonly #switches: VirtualSwitches;
  readonly #autostart: AutostartList;
  readonly #disks: VsphereDisks;
  /** The limits are low because a vCenter queues excess tasks, and their timeouts keep running in its queue. */
  readonly concurrency = { changes: 4, stops: 32 };
  #lastObservation: Observation | undefined;

  constructor(session: VsphereSession) {
    const locations = new VsphereLocations(session);
    this.#session = session;
    this.#disks = new VsphereDisks(session, locations);
    this.#guests = new VsphereGuests(session, locations, this.#disks);
    this.#switches = new VirtualSwitches(session);
    this.#autostart = new AutostartList(session);
  }

  get uri(): string {
    return this.#session.target.uri;
  }

  get alive(): boolean {
    return this.#session.alive;
  }

  async observe({ brief = false }: PollOptions = {}): Promise<Observation> {
    const earlier = brief ? this.#lastObservation : undefined;
    const [guests, switches, starting] = await Promise.all([
      this.#guests.list(),
      earlier === undefined ? this.#switches.list() : [],
      earlier === undefined ? this.#autostart.list() : new Set<string>(),
    ]);
    const before = new Map(earlier?.domains.map((domain) => [domain.uuid, domain]));
    const domains = guests.map(({ name, uuid, state, unknownReason, vcpus, memoryKib, object }) => ({
      name,
      uuid,
      state,
      persistent: true,
      managedSave: false,
      ...(unknownReason === undefined ? {} : { unknownReason }),
      autostart: before.get(uuid)?.autostart ?? starting.has(object.id),
      vcpus: { current: vcpus, maximum: vcpus },
      memoryKib: { current: memoryKib, maximum: memoryKib },
    }));
    const networks = earlier?.networks ?? switches.map((each) => this.#switches.observed(each));
    this.#lastObservation = { domains, networks };
    return this.#lastObservation;
  }

  /** vSphere has one definition per guest, which also applies while it runs, so the active view is empty. */
  async domainXml(names: readonly string[], view: XmlView): Promise<XmlResults> {
    if (view === "active") return { texts: new Map(), refused: new Map() };
    const { machines, refused } = await this.#guests.machines(names);
    const texts = [...machines].map(([name, { machine }]) => [name, writeXml(machineElement(machine))] as const);
    return { texts: new Map(texts), refused };
  }

  async networkXml(names: readonly string[], view: XmlView): Promise<XmlResults> {
    const found = view === "active" || names.length === 0 ? [] : await this.#switches.list();
    const wanted = found.filter(({ name }) => names.includes(name));
    const texts = wanted.map(
      (each) => [each.name, writeXml(switchElement(each, this.#switches.uuidOf(each.name)))] as const,
    );
    return { texts: new Map(texts), refused: new Map() };
  }

  async readDefinition(xml: string): Promise<ReadDefinition> {
    try {
      const root = readRoot(xml);
      if (root.name === "domain") return { xml: writeXml(machineElement(parseMachine(root))) };
      const { virtualSwitch } = parseSwitch(root);
      const uuid = uuidElement(root);
      return { xml: writeXml(switchElement(virtualSwitch, uuid === undefined ? "" : textOf(uuid))) };
    } catch (error) {
      if (error instanceof AgentError) return { refused: error.message };
      throw error;
    }
  }

  existingVolumes: Hypervisor["existingVolumes"] = (paths) => this.#disks.existing(paths);

  /** Reports no sizes, so disks are grown only in vSphere, which accounts for their snapshots. */
  async volumeBytes(): Promise<ReadonlyMap<string, number>> {
    return new Map();
  }

  /** Datastore files are not inspected; the definition has to select the firmware. */
  async efiImages(): Promise<ReadonlySet<string>> {
    return new Set();
  }

  async capabilitiesXml(): Promise<string> {
    return capabilities;
  }

  async perform(step: Step, signal?: AbortSignal, mayBegin: () => void = () => {}): Promise<void> {
    // A brief poll shows only state changes, so the next poll must be a full one.
    this.#lastObservation = undefined;
    switch (step.kind) {
      case "define-domain":
        return this.#guests.define(parseMachine(readRoot(step.xml), step.domain), step.xml, mayBegin, signal);
      case "create-volume":
        mayBegin();
        return this.#disks.create(step, signal);
      case "define-network":
        return this.#switches.define(parseSwitch(readRoot(step.xml)).virtualSwitch);
      case "undefine-network":
        return this.#switches.remove(step.network);
      case "start-network":
      case "stop-network":
      case "set-network-autostart":
        return this.#checkSwitchStep(step);
      case "grow-volume":
      case "update-network":
        throw unsupported(step.reason);
      default:
        return this.#performOn(await this.#guests.find(step.domain), step, signal, mayBegin);
    }
  }

  /** vSphere's events are not reliable enough for guest state, so every convergence run polls. */
  async onLifecycle(): Promise<() => void> {
    return () => {};
  }

  close(): Promise<void> {
    return this.#session.close();
  }

  async #performOn(
    guest: ListedGuest | undefined,
    step: Exclude<DomainStep, { kind: "define-domain" }>,
    signal: AbortSignal | undefined,
    mayBegin: () => void,
  ): Promise<void> {
    if (guest === undefined) {
      if (succeedIfAbsent.has(step.kind)) return;
      throw new AgentError("NOT_FOUND", `vSphere has no guest called '${step.domain}'`);
    }
    const { state } = guest;
    if (!checksStateFirst.has(step.kind)) mayBegin();
    switch (step.kind) {
      case "start-domain":
        return this.#start(guest, step, signal);
      case "resume-domain":
      case "wake-domain":
        if (state === "running") return;
        if (state !== "paused") throw invalidState(guest, "is off and cannot be resumed");
        mayBegin();
        return this.#power("PowerOnVM_Task", guest, signal);
      case "suspend-domain":
        if (state === "paused") return;
        if (state !== "running") throw invalidState(guest, "is off and cannot be suspended");
        return this.#power("SuspendVM_Task", guest, signal);
      case "shutdown-domain":
        return this.#shutDown(guest, step, mayBegin, signal);
      case "destroy-domain":
        return this.#powerOff(guest, signal);
      case "undefine-domain":
        // Unregistering keeps the guest's files, including its disks.
        return void (await this.#session.call("UnregisterVM", guest.object));
      case "set-domain-autostart":
        return this.#autostart.set(guest.object, step.autostart);
      case "set-vcpus":
        return this.#resize(guest, newElement("numCPUs", {}, [String(step.count)]), signal);
      case "set-memory":
        return this.#resize(guest, newElement("memoryMB", {}, [String(Math.ceil(step.kib / 4096) * 4)]), signal);
      case "remove-managed-save":
        return;
      default:
        throw unsupported(step.reason);
    }
  }

  /** vSphere cannot start a guest paused, so the guest runs briefly until it is suspended. */
  async #start(guest: ListedGuest, { paused }: StepOf<"start-domain">, signal: AbortSignal | undefined): Promise<void> {
    const { state } = guest;
    if (state !== "shutoff" && (state === "paused") !== paused) throw invalidState(guest, "is already on");
    if (state !== "shutoff") return;
    // An abort between the two tasks would leave the guest running.
    await this.#power("PowerOnVM_Task", guest, paused ? undefined : signal);
    if (paused) await this.#power("SuspendVM_Task", guest, signal);
  }

  async #shutDown(
    guest: ListedGuest,
    step: StepOf<"shutdown-domain">,
    mayBegin: () => void,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    if (guest.state === "shutoff") return;
    const isRequested = guest.state === "running" && (await this.#requestShutdown(guest));
    const until = performance.now() + (isRequested ? step.timeoutMs : 0);
    while (performance.now() < until) {
      const current = await this.#guests.find(guest.name);
      if (current === undefined || current.state === "shutoff") return;
      await delay(Math.min(shutdownPollMs, Math.max(0, until - performance.now())), undefined, {
        ...(signal === undefined ? {} : { signal }),
      }).catch(() => {
        throw new AgentError("ABORTED", `gave up waiting for '${guest.name}' to shut down`);
      });
    }
    if (step.askOnly === true) throw new AgentError("ABORTED", `'${guest.name}' has not shut down yet`);
    mayBegin();
    await this.#powerOff(guest, signal);
  }

  /** Asks the guest to shut down. Returns false if VMware Tools or the guest itself is not running. */
  async #requestShutdown({ object }: ListedGuest): Promise<boolean> {
    try {
      await this.#session.call("ShutdownGuest", object);
      return true;
    } catch (error) {
      if (error instanceof VsphereFault && ["ToolsUnavailable", "InvalidPowerState"].includes(error.fault))
        return false;
      throw error;
    }
  }

  /** A suspended guest cannot be powered off, so it is resumed briefly first. */
  async #powerOff(guest: ListedGuest, signal: AbortSignal | undefined): Promise<void> {
    const current = await this.#guests.find(guest.name);
    if (current === undefined || current.state === "shutoff") return;
    if (current.state === "paused") await this.#power("PowerOnVM_Task", current, undefined);
    await this.#power("PowerOffVM_Task", current, signal);
  }

  async #power(method: string, { object }: ListedGuest, signal: AbortSignal | undefined): Promise<void> {
    await runTask(this.#session, method, object, [], signal);
  }

  async #resize({ object }: ListedGuest, size: XmlElement, signal: AbortSignal | undefined): Promise<void> {
    await runTask(this.#session, "ReconfigVM_Task", object, [newElement("spec", {}, [size])], signal);
  }

  async #checkSwitchStep(step: StepOf<"start-network" | "stop-network" | "set-network-autostart">): Promise<void> {
    const exists = (await this.#switches.list()).some(({ name }) => name === step.network);
    if (!exists && step.kind === "stop-network") return;
    if (!exists) throw new AgentError("NOT_FOUND", `vSphere has no virtual switch called '${step.network}'`);
    if (step.kind === "start-network" || (step.kind === "set-network-autostart" && step.autostart)) return;
    throw new AgentError("OPERATION_INVALID", `'${step.network}' is active as long as it exists`);
  }
}

/** Steps that call `mayBegin` themselves, and only if the guest actually has to be resumed. */
const checksStateFirst: ReadonlySet<Step["kind"]> = new Set(["resume-domain", "wake-domain"]);

const succeedIfAbsent: ReadonlySet<Step["kind"]> = new Set([
  "shutdown-domain",
  "destroy-domain",
  "undefine-domain",
  "remove-managed-save",
]);

const invalidState = ({ name }: ListedGuest, why: string) => new AgentError("OPERATION_INVALID", `'${name}' ${why}`);
const unsupported = (what: string) => new AgentError("OPERATION_FAILED", `${what}: change it in vSphere`);

/** @throws AgentError XML_INVALID */
function readRoot(xml: string): XmlElement {
  const parse = parseXml(xml);
  if (parse.ok) return parse.root;
  throw new AgentError("XML_INVALID", `the XML cannot be read: ${parse.problem.message}`);
}

/** @throws AgentError XML_INVALID listing everything that vSphere cannot represent */
function parseMachine(root: XmlElement, name?: string) {
  const { machine, errors } = readMachine(root);
  const problems = errors.map(({ message }) => message);
  if (machine.name === "" || machine.name.includes("/")) problems.push(`a guest cannot be called '${machine.name}'`);
  if (name !== undefined && machine.name !== name) problems.push(`the XML is of '${machine.name}', not of '${name}'`);
  if (problems.length === 0) return machine;
  throw new AgentError("XML_INVALID", problems.join(" "));
}

/** Parses a network definition into a virtual switch. @throws AgentError XML_INVALID */
function parseSwitch(root: XmlElement) {
  const read = readSwitch(root);
  if (read.errors.length === 0) return read;
  throw new AgentError("XML_INVALID", read.errors.map(({ message }) => message).join(" "));
}
