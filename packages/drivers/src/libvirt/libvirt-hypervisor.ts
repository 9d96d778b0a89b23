import { watch } from "node:fs";
import { availableParallelism } from "node:os";
import { isDoctorDomain, type Observation, type ObservedDomain, type ObservedNetwork } from "@berth/model";
import type { Step } from "@berth/planner";
import { diskHost, statPaths } from "@berth/storage";
import type { Connection, Domain, DomainLifecycleEvent, Network } from "node-libvirt";
import type { GuestProbes } from "../guest-probes.ts";
import type {
  GuestCounters,
  Hypervisor,
  LifecycleEvent,
  PollOptions,
  ReadDefinition,
  StepConcurrency,
  XmlOptions,
  XmlResults,
  XmlView,
} from "../hypervisor.ts";
import { connect } from "./connect.ts";
import { DefinitionXmlReader } from "./definition-xml-reader.ts";
import { readDomainStates, readStatesOf } from "./domain-states.ts";
import { DomainStops } from "./domain-stops.ts";
import { hideExposedSecrets } from "./exposed-secrets.ts";
import { GuestClocks } from "./guest-clocks.ts";
import { GuestCounterReader } from "./guest-counters.ts";
import { HaltedGuests } from "./halted-guests.ts";
import { needsEfi } from "./image-firmware.ts";
import { Launches } from "./launches.ts";
import { LibvirtChanges } from "./libvirt-changes.ts";
import { isLibvirtCode, libvirtFailure, unreachable } from "./libvirt-failure.ts";
import { LibvirtGuestProbes } from "./libvirt-guest-probes.ts";
import { LibvirtHistories } from "./libvirt-histories.ts";
import { observeConnection, observeDomain, observeNetworks, observeStates, withSizes } from "./libvirt-observation.ts";
import { withUntrackedGuests } from "./untracked-guests.ts";
import { volumeCapacity, volumeExists } from "./volume-executor.ts";
import { writtenBytes } from "./written-bytes.ts";
import { XmlCache } from "./xml-cache.ts";

const disksMax = 16;

/** Where the QEMU driver saves each domain's running and inactive definition. */
const directories = ["/run/libvirt/qemu", "/etc/libvirt/qemu"];

/** Full polls after which all XML is reread, for changes that raised no event: every six minutes by default. */
const passesUntilRefresh = 12;

/**
 * Maximum number of concurrent stops. A stop mostly waits for its guest, for up to `shutdown_timeout`, and the
 * connection limits concurrent libvirt calls by itself. With 64, sixty guests that ignore the request cost one timeout
 * instead of eight.
 */
const stopsMax = 64;

/** Read-only until the first step. @throws AgentError HYPERVISOR_UNREACHABLE */
export async function openLibvirtHypervisor(uri: string): Promise<Hypervisor> {
  const reads = await connect(uri, { readOnly: true, separateEvents: true }).catch((error: unknown) => {
    throw unreachable(uri, error);
  });
  const hypervisor = new LibvirtHypervisor({ uri, reads });
  try {
    await hypervisor.listen();
  } catch (error) {
    await reads.close();
    throw unreachable(uri, error);
  }
  return hypervisor;
}

const statesOnly: ReadonlySet<Step["kind"]> = new Set([
  "resume-domain",
  "wake-domain",
  "suspend-domain",
  "set-vcpus",
  "set-memory",
]);

/**
 * A hypervisor behind libvirtd. Polls use a read-only connection, whose events arrive on their own socket. The first
 * step opens a writable connection, so that a long change never delays a poll. A dry run opens that connection only to
 * read a guest's display password.
 */
class LibvirtHypervisor implements Hypervisor {
  readonly uri: string;
  readonly concurrency: StepConcurrency = { changes: 2 * availableParallelism(), stops: stopsMax };
  readonly guestProbes?: GuestProbes;
  readonly histories?: LibvirtHistories;
  readonly #reads: Connection;
  readonly #cache = new XmlCache(passesUntilRefresh);
  readonly #stops = new DomainStops();
  readonly #launches = new Launches();
  /** The domains that an event or a step has changed since the last full poll, each with its entry once it is read. */
  readonly #changed = new Map<string, { entry?: Promise<ObservedDomain | undefined> }>();
  readonly #changes: LibvirtChanges;
  readonly #halts: HaltedGuests;
  readonly #clocks: GuestClocks;
  readonly #counters: GuestCounterReader;
  readonly #xmlReader: DefinitionXmlReader;
  readonly #listeners = new Set<(event: LifecycleEvent) => void>();
  #alive = true;
  /** Whether a full poll has begun, and whether one has ended. */
  #isPolled = false;
  #hasPolled = false;
  #receivesEvents = false;
  #observed = new Map<string, ObservedDomain>();
  /** Networks from the last full poll. Undefined if the next poll must be a full one. */
  #networks: readonly ObservedNetwork[] | undefined;
  #domainHandles: ReadonlyMap<string, Domain> = new Map();
  #networkHandles: ReadonlyMap<string, Network> = new Map();
  #capabilities: Promise<string> | undefined;

  constructor(deps: { readonly uri: string; readonly reads: Connection }) {
    this.uri = deps.uri;
    this.#reads = deps.reads;
    this.#changes = new LibvirtChanges({ stops: this.#stops }, { uri: this.uri });
    this.#halts = new HaltedGuests(this.uri);
    this.#counters = new GuestCounterReader(this.uri);
    this.#clocks = new GuestClocks({ reads: this.#reads, open: () => connect(this.uri) });
    if (this.uri.startsWith("qemu")) this.guestProbes = new LibvirtGuestProbes(this.#reads, () => connect(this.uri));
    if (this.uri.startsWith("qemu"))
      this.histories = new LibvirtHistories(
        this.#reads,
        async () => (await this.#changes.open()).connection,
        (guest) => this.#launches.whenEnded(guest),
      );
    this.#xmlReader = new DefinitionXmlReader({
      reads: this.#reads,
      changes: this.#changes,
      cache: this.#cache,
      last: () => ({
        domains: this.#observed,
        domainHandles: this.#domainHandles,
        networkHandles: this.#networkHandles,
      }),
      receivesEvents: () => this.#receivesEvents,
      whenUnlocked: (name) => this.#launches.whenEnded(name),
    });
    void this.#reads.closed.then(() => {
      this.#alive = false;
      this.#stops.lost();
      this.#clocks.close();
    });
  }

  get alive(): boolean {
    return this.#alive;
  }

  /** Subscribes to events. If the driver has no events, XML is not cached. */
  async listen(): Promise<void> {
    try {
      await this.#reads.domains.onLifecycle((event) => {
        if (!isDoctorDomain(event.domain.name)) this.#onEvent(event);
      });
      await this.#reads.networks.onLifecycle(
        ({ network }) => this.#cache.invalidate(network.uuid),
        undefined,
        () => this.#cache.clear(),
      );
      this.#receivesEvents = true;
    } catch (error) {
      if (!isLibvirtCode(error, "VIR_ERR_NO_SUPPORT", "VIR_ERR_OPERATION_UNSUPPORTED")) throw error;
    }
  }

  observe(options: PollOptions = {}): Promise<Observation> {
    const poll = () => this.#launches.track(this.#poll(options));
    if (!/^qemu(?:\+unix)?:\/\/\/system$/.test(this.uri)) return poll();
    return withUntrackedGuests(poll, undefined, (domain) => this.#launches.isRemembered(domain));
  }

  #poll(options: PollOptions): Promise<Observation> {
    return this.#translated(async () => {
      this.#cache.beginPoll();
      const beside = options.sizes === true ? undefined : await this.#observeBesideLaunches();
      if (beside !== undefined) return beside;
      const brief = options.brief === true ? await this.#observeBriefly() : undefined;
      if (brief !== undefined) return brief;
      this.#cache.beginPass();
      this.#isPolled = true;
      const changed = [...this.#changed];
      const found = await observeConnection(this.#reads, this.#halts);
      for (const [name, change] of changed) if (this.#changed.get(name) === change) this.#changed.delete(name);
      this.#hasPolled = true;
      this.#observed = new Map(found.domains.map((domain) => [domain.name, domain]));
      this.#domainHandles = found.domainHandles;
      this.#networkHandles = found.networkHandles;
      this.#cache.retain((uuid) => found.uuids.has(uuid));
      const domains = options.sizes === true ? await withSizes(this.#reads, found) : found.domains;
      this.#networks = found.networks;
      return { domains, networks: found.networks };
    });
  }

  /** Polls only the states. Returns undefined if a full poll is due or a new domain has appeared. */
  async #observeBriefly(): Promise<Observation | undefined> {
    if (this.#networks === undefined) return undefined;
    const found = await observeStates(await readDomainStates(this.#reads), this.#observed, this.#halts);
    // A step may have made a full poll due meanwhile.
    if (found === undefined || this.#networks === undefined) return undefined;
    this.#observed = new Map(found.domains.map((domain) => [domain.name, domain]));
    this.#domainHandles = found.handles;
    return { domains: found.domains, networks: this.#networks };
  }

  /** Polls the domains that are not starting. Returns undefined if none is starting, or if one has been renamed. */
  async #observeBesideLaunches(): Promise<Observation | undefined> {
    const starting = new Map(this.#launches.domains.map((domain) => [domain.name, domain]));
    if (starting.size === 0) return undefined;
    const names = [...new Set([...this.#observed.keys(), ...this.#changed.keys()])].filter(
      (name) => !starting.has(name),
    );
    const known = (await Promise.all(names.map((name) => this.#entryOf(name)))).flatMap((entry) => entry ?? []);
    const [states, { networks, networkHandles }] = await Promise.all([
      readStatesOf(this.#reads, known),
      observeNetworks(this.#reads),
    ]);
    const found = await observeStates(states, new Map(known.map((domain) => [domain.name, domain])), this.#halts);
    if (found === undefined) return undefined;
    const domains = [...found.domains, ...starting.values()];
    this.#observed = new Map(domains.map((domain) => [domain.name, domain]));
    this.#domainHandles = found.handles;
    this.#networkHandles = networkHandles;
    return { domains, networks };
  }

  async #entryOf(name: string): Promise<ObservedDomain | undefined> {
    const change = this.#changed.get(name);
    if (change === undefined) return this.#observed.get(name);
    change.entry ??= observeDomain(this.#reads, name).catch((error: unknown) => {
      this.#changed.set(name, {});
      throw error;
    });
    return change.entry;
  }

  domainXml(names: readonly string[], view: XmlView, options?: XmlOptions): Promise<XmlResults> {
    return this.#translated(() => this.#xmlReader.ofDomains(names, view, options));
  }

  networkXml(names: readonly string[], view: XmlView, options?: XmlOptions): Promise<XmlResults> {
    return this.#translated(() => this.#xmlReader.ofNetworks(names, view, options));
  }

  readDefinition(xml: string): Promise<ReadDefinition> {
    return this.#translated(async () => (await this.#changes.open()).reader.read(xml));
  }

  /**
   * Paths that this process can see need no call; libvirtd is asked about the others, which may be in another kind of
   * pool. A path that cannot be inspected counts as existing, so that nothing is created over it. libvirtd is not asked
   * about such a path, because it would hang on it too.
   */
  existingVolumes(paths: readonly string[]): Promise<ReadonlySet<string>> {
    return this.#translated(async () => {
      const statuses = await statPaths(paths, diskHost());
      const found = await Promise.all(
        paths.map((path) => {
          const is = statuses.get(path)?.is;
          return is === "present" || is === "unknown" || volumeExists(this.#reads, path);
        }),
      );
      return new Set(paths.filter((_, index) => found[index]));
    });
  }

  volumeBytes(paths: readonly string[]): Promise<ReadonlyMap<string, number>> {
    return this.#translated(async () => {
      const statuses = await statPaths(paths, diskHost());
      const sizes = await Promise.all(
        paths.map((path) => (statuses.get(path)?.is === "unknown" ? undefined : volumeCapacity(this.#reads, path))),
      );
      return new Map(
        paths.flatMap((path, index) => (sizes[index] === undefined ? [] : [[path, sizes[index]] as const])),
      );
    });
  }

  async efiImages(paths: readonly string[]): Promise<ReadonlySet<string>> {
    const needs = await Promise.all(paths.map(needsEfi));
    return new Set(paths.filter((_, index) => needs[index]));
  }

  failedDisks(name: string): Promise<readonly string[]> {
    return failedDisks(this.uri, name);
  }

  async hideSecrets(): Promise<ReadonlyMap<string, unknown>> {
    return this.uri.startsWith("qemu") ? hideExposedSecrets(this.uri) : new Map();
  }

  writtenBytes(name: string): Promise<number | undefined> {
    return writtenBytes(this.uri, name);
  }

  guestCounters(domains: readonly ObservedDomain[]): Promise<ReadonlyMap<string, GuestCounters>> {
    return this.#counters.read(domains);
  }

  reboot(name: string, force: boolean): Promise<void> {
    return rebootDomain(this.uri, name, force).catch((error: unknown) => {
      throw libvirtFailure(error);
    });
  }

  correctClock(name: string): void {
    if (this.uri.startsWith("qemu")) this.#clocks.correct(name);
  }

  capabilitiesXml(): Promise<string> {
    this.#capabilities ??= this.#translated(() => this.#reads.host.capabilities());
    return this.#capabilities;
  }

  perform(step: Step, signal?: AbortSignal, mayBegin?: () => void): Promise<void> {
    return this.#translated(async () => {
      const perform = () => this.#changes.perform(step, signal, mayBegin).finally(() => this.#invalidate(step));
      const isLaunch = step.kind === "start-domain" && step.paused && this.#hasPolled && this.uri.startsWith("qemu");
      const before = isLaunch ? await observeDomain(this.#reads, step.domain) : undefined;
      await (before?.state === "shutoff" ? this.#launches.run(before, perform) : perform());
    });
  }

  async onLifecycle(listener: (event: LifecycleEvent) => void): Promise<() => void> {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  onDefinitionChange(listener: (domain: string, isMerged?: boolean) => void): void {
    const stop = watchDefinitionFiles(this.uri, (name) => {
      const handle = this.#domainHandles.get(name);
      if (handle !== undefined) this.#cache.invalidate(handle.uuid);
      listener(name);
    });
    void this.#reads.closed.then(stop);
    if (this.histories === undefined) return;
    this.histories.onChange(listener);
    this.#reads.domains
      .onBlockJob(({ domain, type, status }) => {
        this.#cache.invalidate(domain.uuid);
        listener(domain.name, status === "completed" && type.endsWith("commit"));
      })
      // The connection is lost, and its successor subscribes again.
      .catch(() => {});
  }

  async close(): Promise<void> {
    this.#listeners.clear();
    await Promise.all([this.#reads.close(), this.#changes.close()]);
  }

  #onEvent({ domain, event }: DomainLifecycleEvent): void {
    this.#cache.invalidate(domain.uuid);
    if (event !== "suspended" && event !== "resumed") this.#noteChange(domain.name);
    if (event === "stopped") this.#stops.stopped(domain.uuid);
    if (event === "stopped" || event === "resumed") this.#halts.forget(domain.uuid);
    if (event === "unknown") return;
    for (const listener of this.#listeners) listener({ domain: domain.name, uuid: domain.uuid, change: event });
  }

  /** Invalidates cached data after a step without waiting for its event. Most steps also require a full poll. */
  #invalidate(step: Step): void {
    if (!statesOnly.has(step.kind)) this.#networks = undefined;
    if (!statesOnly.has(step.kind) && "domain" in step) this.#noteChange(step.domain);
    const handle = "network" in step ? this.#networkHandles.get(step.network) : this.#domainHandles.get(step.domain);
    if (handle !== undefined) this.#cache.invalidate(handle.uuid);
  }

  /** A connection that never polls, such as the one for suspends, would never clear the list. */
  #noteChange(name: string): void {
    if (this.#isPolled) this.#changed.set(name, {});
  }

  async #translated<Result>(action: () => Promise<Result>): Promise<Result> {
    try {
      return await action();
    } catch (error) {
      // The socket's close event may come later, and the next poll must not reuse this connection.
      if (isLibvirtCode(error, "CONNECTION_LOST", "CONNECTION_CLOSED")) this.#alive = false;
      throw libvirtFailure(error);
    }
  }
}

/**
 * Watches libvirt's definition files. libvirt sends no event for an external snapshot, but rewrites these files on
 * every change. Only the file names are used. If the files cannot be watched, changes are found when the XML cache
 * expires.
 * @returns a function that stops watching
 */
function watchDefinitionFiles(uri: string, listener: (domain: string) => void): () => void {
  const changed = (_event: string, file: string | null) => {
    if (file?.endsWith(".xml")) listener(file.slice(0, -".xml".length));
  };
  const watchers = (uri.startsWith("qemu") ? directories : []).flatMap((directory) => {
    try {
      return [watch(directory, { persistent: false }, changed).on("error", () => {})];
    } catch {
      return [];
    }
  });
  return () => {
    for (const watcher of watchers) watcher.close();
  };
}

/** Uses a dedicated connection, because libvirt first tries the guest agent, which may take a minute to respond. */
async function rebootDomain(uri: string, name: string, force: boolean): Promise<void> {
  const connection = await connect(uri);
  try {
    const domain = await connection.domains.lookupByName(name);
    await (force ? connection.domains.reset(domain) : connection.domains.reboot(domain));
  } finally {
    await connection.close();
  }
}

/** Uses a dedicated connection, because the call queries the guest's process, which may hang with its storage. */
async function failedDisks(uri: string, name: string): Promise<readonly string[]> {
  const connection = await connect(uri, { readOnly: true });
  try {
    const { errors } = await connection.domains.diskErrors(await connection.domains.lookupByName(name), disksMax);
    return errors.map(({ disk, error }) => (error === "no-space" ? `${disk} (no space)` : disk));
  } finally {
    await connection.close();
  }
}
