import { once } from "node:events";
import { existsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { childNamed, parseXml, textOf } from "@berth/domain-xml";
import type { Observation, ObservedDomain } from "@berth/model";
import type { DomainStep, Step, VolumeStep } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import type {
  Hypervisor,
  LifecycleEvent,
  ReadDefinition,
  StepConcurrency,
  XmlResults,
  XmlView,
} from "../hypervisor.ts";
import { readDomainDefinition } from "./domain-definition.ts";
import { applyDomainStep } from "./domain-steps.ts";
import type { EmbeddedDomain, EmbeddedState } from "./embedded-state.ts";
import { readNetworkDefinition } from "./network-definition.ts";
import { applyNetworkStep } from "./network-steps.ts";
import type { StateStore } from "./state-store.ts";
import { knownDomains, lifecycleDifferences, watchStateFile } from "./state-watch.ts";

const embeddedCapabilitiesXml = `<capabilities>
  <host>
    <uuid>00000000-0000-4000-8000-000000000000</uuid>
    <cpu><arch>x86_64</arch></cpu>
  </host>
  <guest>
    <os_type>hvm</os_type>
    <arch name='x86_64'>
      <wordsize>64</wordsize>
      <emulator>/usr/bin/qemu-system-x86_64</emulator>
      <machine maxCpus='255'>pc-i440fx-7.2</machine>
      <machine canonical='pc-i440fx-7.2' maxCpus='255'>pc</machine>
      <machine maxCpus='288'>pc-q35-7.2</machine>
      <machine canonical='pc-q35-7.2' maxCpus='288'>q35</machine>
      <domain type='test'/>
      <domain type='qemu'/>
      <domain type='kvm'/>
      <domain type='xen'/>
      <domain type='vmware'/>
      <domain type='vbox'/>
    </arch>
    <features><acpi default='on' toggle='yes'/><apic default='on' toggle='no'/></features>
  </guest>
</capabilities>
`;

export interface EmbeddedDependencies {
  readonly store: StateStore;
}

/**
 * An in-process hypervisor for trying Berth without libvirt. It runs no guest code: it keeps libvirt's state in a file
 * and responds as libvirt would.
 *
 * A guest whose XML has `<metadata><berth:embedded xmlns:berth='urn:berth:embedded' on-shutdown='ignore'/></metadata>`
 * ignores shutdown requests, like a hung guest.
 */
export class EmbeddedHypervisor implements Hypervisor {
  readonly uri = "embedded:///";
  /** The limits are high because concurrent changes share one write of the state file, which grows with each guest. */
  readonly concurrency: StepConcurrency = { changes: 4096, stops: 4096 };
  /** There is no connection that could be lost. */
  readonly alive = true;
  readonly #store: StateStore;
  readonly #listeners = new Set<(event: LifecycleEvent) => void>();
  /** The domains as last reported to listeners. This process's own steps update the map as they happen. */
  #known = new Map<string, EmbeddedDomain>();
  #compared: EmbeddedState | undefined;
  #unwatch: (() => void) | undefined;

  constructor(deps: EmbeddedDependencies) {
    this.#store = deps.store;
  }

  async observe(): Promise<Observation> {
    const state = this.#store.read();
    return {
      domains: [...state.domains.values()].map(observedDomain),
      networks: [...state.networks.values()].map((network) => ({
        name: network.name,
        uuid: network.uuid,
        active: network.activeXml !== undefined,
        persistent: network.inactiveXml !== undefined,
        autostart: network.autostart,
      })),
    };
  }

  async domainXml(names: readonly string[], view: XmlView): Promise<XmlResults> {
    const { domains } = this.#store.read();
    return select(names, (name) => {
      const domain = domains.get(name);
      return view === "active" ? (domain?.active ?? domain?.inactive)?.xml : (domain?.inactive ?? domain?.active)?.xml;
    });
  }

  async networkXml(names: readonly string[], view: XmlView): Promise<XmlResults> {
    const { networks } = this.#store.read();
    return select(names, (name) => {
      const network = networks.get(name);
      return view === "active"
        ? (network?.activeXml ?? network?.inactiveXml)
        : (network?.inactiveXml ?? network?.activeXml);
    });
  }

  async readDefinition(xml: string): Promise<ReadDefinition> {
    const parse = parseXml(xml);
    const name = parse.ok ? textOf(childNamed(parse.root, "name") ?? parse.root) : "";
    try {
      if (!parse.ok || parse.root.name !== "network") return { xml: readDomainDefinition(xml, name).definition.xml };
      return { xml: readNetworkDefinition(xml, name, [...this.#store.read().networks.values()]).xml };
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      return { refused: error.message };
    }
  }

  async existingVolumes(paths: readonly string[]): Promise<ReadonlySet<string>> {
    const { volumes } = this.#store.read();
    return new Set(paths.filter((path) => volumes.has(path) || existsSync(path)));
  }

  async volumeBytes(paths: readonly string[]): Promise<ReadonlyMap<string, number>> {
    const { volumes } = this.#store.read();
    const sizes = paths.map((path) => [path, volumes.get(path)?.capacityBytes] as const);
    return new Map(sizes.filter((size): size is [string, number] => size[1] !== undefined));
  }

  async efiImages(): Promise<ReadonlySet<string>> {
    return new Set();
  }

  async capabilitiesXml(): Promise<string> {
    return embeddedCapabilitiesXml;
  }

  async perform(step: Step, signal?: AbortSignal, mayBegin: () => void = () => {}): Promise<void> {
    if (step.kind === "shutdown-domain") {
      await this.#awaitShutdownTimeout(step.domain, step.timeoutMs, signal);
      if (step.askOnly === true && this.#ignoresShutdown(step.domain))
        throw new AgentError("ABORTED", `'${step.domain}' has not shut down yet`);
    }
    if (step.kind === "start-domain") await this.#awaitStartDelay(step.domain, signal);
    let done: DomainChange | undefined;
    await this.#store.change((state) => {
      if (step.kind === "resume-domain" || step.kind === "wake-domain") mayBegin();
      done = apply(state, step);
    });
    if (done !== undefined) this.#emitOwn(done);
  }

  /** As in libvirt, a reboot changes neither the state nor the run. */
  async reboot(name: string): Promise<void> {
    const domain = this.#store.read().domains.get(name);
    if (domain === undefined) throw new AgentError("NOT_FOUND", `there is no domain '${name}'`);
    if (domain.active === undefined) throw new AgentError("OPERATION_INVALID", "domain is not running");
  }

  async onLifecycle(listener: (event: LifecycleEvent) => void): Promise<() => void> {
    return this.#listen(listener);
  }

  async close(): Promise<void> {
    await this.#store.settled();
    this.#listeners.clear();
    this.#endWatch();
  }

  #listen(listener: (event: LifecycleEvent) => void): () => void {
    this.#listeners.add(listener);
    if (this.#unwatch === undefined) {
      this.#compared = this.#store.read();
      this.#known = knownDomains(this.#compared);
      this.#unwatch = watchStateFile(this.#store.path, () => this.#emitExternal());
    }
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size === 0) this.#endWatch();
    };
  }

  #endWatch(): void {
    this.#unwatch?.();
    this.#unwatch = undefined;
  }

  /** Updates `#known`, so that the file watch does not report this process's own step again. */
  #emitOwn({ name, before, after, change }: DomainChange): void {
    if (after === undefined) this.#known.delete(name);
    else this.#known.set(name, after);
    const uuid = (after ?? before)?.uuid;
    if (change !== undefined && uuid !== undefined) this.#emit({ domain: name, uuid, change });
  }

  /** Reports other processes' changes since the last check. A read error surfaces at the next query instead. */
  #emitExternal(): void {
    let state: EmbeddedState;
    try {
      state = this.#store.read();
    } catch (error) {
      if (error instanceof AgentError) return;
      throw error;
    }
    // Only another process's change yields a new state object, so an unchanged object needs no comparison.
    if (state === this.#compared) return;
    this.#compared = state;
    const now = knownDomains(state);
    const events = lifecycleDifferences(this.#known, now);
    this.#known = now;
    for (const event of events) this.#emit(event);
  }

  #emit(event: LifecycleEvent): void {
    for (const listener of this.#listeners) listener(event);
  }

  async #awaitStartDelay(name: string, signal: AbortSignal | undefined): Promise<void> {
    const { startMs } = this.#store.options;
    if (startMs === 0 || this.#store.read().domains.get(name)?.active !== undefined) return;
    try {
      await delay(startMs, undefined, signal && { signal });
    } catch (error) {
      throw new AgentError("ABORTED", `gave up starting '${name}'`, { cause: error });
    }
  }

  /** Waits for the shutdown timeout if the guest ignores the request. The caller then stops the guest. */
  async #awaitShutdownTimeout(name: string, timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    const domain = this.#store.read().domains.get(name);
    if (domain?.active === undefined) return;
    // A paused guest runs no code, so it also ignores the request.
    if (!domain.active.ignoresShutdown && domain.state === "running") return;
    const stopped = this.#watchStop(name);
    try {
      await Promise.race([delay(timeoutMs, undefined, signal && { signal }), stopped.promise]);
    } catch (error) {
      throw new AgentError("ABORTED", `gave up waiting for '${name}' to shut down`, { cause: error });
    } finally {
      stopped.cancel();
    }
  }

  #ignoresShutdown(name: string): boolean {
    const domain = this.#store.read().domains.get(name);
    return domain?.active !== undefined && (domain.active.ignoresShutdown || domain.state !== "running");
  }

  #watchStop(name: string): { promise: Promise<void>; cancel: () => void } {
    const waiting = new EventTarget();
    const listener = (event: LifecycleEvent) => {
      if (event.domain === name && event.change === "stopped") waiting.dispatchEvent(new Event("stopped"));
    };
    const cancel = this.#listen(listener);
    return { promise: once(waiting, "stopped").then(() => undefined), cancel };
  }
}

interface DomainChange {
  readonly name: string;
  readonly before: EmbeddedDomain | undefined;
  readonly after: EmbeddedDomain | undefined;
  readonly change: LifecycleEvent["change"] | undefined;
}

function apply(state: EmbeddedState, step: Step): DomainChange | undefined {
  if ("network" in step) {
    applyNetworkStep(state, step);
    return undefined;
  }
  if (step.kind === "create-volume") {
    createVolume(state, step);
    return undefined;
  }
  if (step.kind === "grow-volume") {
    const volume = state.volumes.get(step.path);
    if (volume === undefined) throw new AgentError("NOT_FOUND", `there is no disk ${step.path}`);
    state.volumes.set(step.path, { ...volume, capacityBytes: step.capacityBytes });
    return undefined;
  }
  const before = state.domains.get(step.domain);
  applyDomainStep(state, step);
  const after = state.domains.get(step.domain);
  return { name: step.domain, before, after, change: lifecycleChange(before, after, step) };
}

function createVolume(state: EmbeddedState, step: VolumeStep): void {
  if (state.volumes.has(step.path)) return;
  const backing = step.backing?.path;
  state.volumes.set(step.path, {
    path: step.path,
    ...(step.capacityBytes !== undefined && { capacityBytes: step.capacityBytes }),
    ...(backing !== undefined && { backing }),
  });
}

function select(names: readonly string[], xmlOf: (name: string) => string | undefined): XmlResults {
  const texts = new Map(
    names.flatMap((name) => {
      const xml = xmlOf(name);
      return xml === undefined ? [] : [[name, xml] as const];
    }),
  );
  return { texts, refused: new Map() };
}

function observedDomain(domain: EmbeddedDomain): ObservedDomain {
  const definition = domain.active ?? domain.inactive;
  const none = { current: 0, maximum: 0 };
  return {
    name: domain.name,
    uuid: domain.uuid,
    state: domain.state,
    persistent: domain.inactive !== undefined,
    autostart: domain.autostart,
    managedSave: domain.managedSave,
    vcpus: definition?.vcpus ?? none,
    memoryKib: definition?.memoryKib ?? none,
  };
}

/** Returns the lifecycle event that libvirt would send for a step, or undefined if it would send none. */
function lifecycleChange(
  before: EmbeddedDomain | undefined,
  after: EmbeddedDomain | undefined,
  step: DomainStep,
): LifecycleEvent["change"] | undefined {
  if (step.kind === "define-domain") return "defined";
  if (before?.active !== undefined && after?.active === undefined) return "stopped";
  if (before?.active === undefined && after?.active !== undefined) return "started";
  if (before?.inactive !== undefined && after?.inactive === undefined) return "undefined";
  if (before?.state === after?.state) return undefined;
  return after?.state === "paused" ? "suspended" : "resumed";
}
