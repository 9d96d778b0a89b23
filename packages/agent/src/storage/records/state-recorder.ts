/** Records an owned guest's definition, disks and firmware state at each start and after each change. */

import { type FSWatcher, watch } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import {
  type GuestId,
  hasSoleReplica,
  isRecordCurrent,
  nextStateVersion,
  type RecordedReplicas,
  versionHost,
} from "@berth/claims";
import { firmwareLocations, onOverlays, parseXml, writeXml, writtenDisks, type XmlElement } from "@berth/domain-xml";
import { isActive, type Observation } from "@berth/model";
import type { RecordedDisk, RecordedFirmware, StateRecord } from "@berth/records/state-record";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { settledWithin } from "@berth/runtime/process/settled-within";
import { mapInSlices } from "@berth/runtime/process/time-slices";
import { type DiskFingerprint, diskHost, type InspectedDisk, inspectDisks } from "@berth/storage";
import type { HostContext } from "../../core/host-context.ts";
import { ownIpAddresses } from "../../core/host-facts/ip-addresses.ts";
import type { ProtocolLoop } from "../../core/protocol-loop.ts";
import type { Service } from "../../core/service.ts";
import { AppliedDefinitions } from "../../guests/definitions/applied-definitions.ts";
import type { HostHypervisors } from "../../guests/host-hypervisors.ts";
import { readFirmware } from "./firmware-state.ts";
import type { RecordExchange } from "./record-exchange.ts";
import { replicasOf } from "./replicas-of.ts";
import type { StateRecordStore, StoredRecord } from "./state-record-store.ts";

interface Dependencies
  extends Pick<HostContext, "config" | "home" | "policy" | "domains" | "ownership" | "eventLog" | "events"> {
  readonly protocol: Pick<ProtocolLoop, "handle">;
  readonly hypervisors: Pick<HostHypervisors, "of" | "hasMemory">;
  readonly records: StateRecordStore;
  readonly recordExchange: Pick<RecordExchange, "publish">;
}

/** The inputs of the last recording. While they are unchanged, nothing is parsed or inspected. */
interface Inputs {
  readonly epoch: number;
  readonly isLive: boolean;
  readonly inactive: string;
  readonly active: string | undefined;
}

type Content = Omit<StateRecord, "epoch" | "serial" | "host">;

/** Delay before recording, since changes come in bursts. */
const debounceMs = 20;
/** How long the report of a stopped guest waits for the guest's final record. */
const finalRecordMs = 2_000;
const concurrency = 8;

export class StateRecorder implements Service {
  /** Interval of the scan for changes that raise no event. */
  readonly tickMs = 30_000;
  readonly #deps: Dependencies;
  readonly #applied: AppliedDefinitions;
  readonly #inputs = new Map<GuestId, Inputs>();
  readonly #watchers = new Map<GuestId, readonly FSWatcher[]>();
  /** Tail of each guest's queue, which serializes its recordings. */
  readonly #running = new Map<GuestId, Promise<unknown>>();
  /** Guests to record again at the next tick, even if their definitions are unchanged. */
  readonly #incomplete = new Set<GuestId>();
  readonly #due = new Set<GuestId>();
  readonly #problems = new Map<GuestId, string>();
  #workers = 0;
  #isStopped = false;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
    this.#applied = new AppliedDefinitions(dependencies.config);
  }

  /** Schedules a recording because the guest may have changed. Cheap if it has not. */
  request(guest: GuestId): void {
    if (this.#isStopped || !this.#isRecorded(guest)) return;
    this.#due.add(guest);
    if (this.#workers >= concurrency) return;
    this.#workers += 1;
    setTimeout(() => void this.#work(), debounceMs).unref();
  }

  /** Schedules recordings for guests that were adopted, migrated to this host or started manually. */
  onPolled(): void {
    for (const { name, state } of this.#deps.domains.byName.values())
      if (isActive(state) && state !== "unknown" && this.#inputs.get(name)?.isLive !== true) this.request(name);
  }

  tick(): void {
    for (const guest of this.#incomplete) this.#inputs.delete(guest);
    this.#incomplete.clear();
    for (const guest of [...this.#inputs.keys(), ...this.#problems.keys()])
      if (!this.#deps.ownership.owns(guest)) this.#forget(guest);
    void mapInSlices([...this.#deps.policy.promises.keys()], (guest) => this.request(guest));
  }

  stop(): void {
    this.#isStopped = true;
    this.#due.clear();
    for (const guest of [...this.#watchers.keys()]) this.#forget(guest);
  }

  /** The guest was started paused. If its data changed, it resumes only once a majority has the record's version. */
  async recordStart(guest: GuestId): Promise<void> {
    this.#inputs.delete(guest);
    if (this.#isRecorded(guest)) await this.#tryRecord(guest, true);
  }

  /**
   * Writes the final record of stopped guests, since a shutdown changes TPM state. Must be awaited before the protocol
   * sees the poll, because the protocol releases a stopped guest immediately.
   */
  async recordStopped({ domains }: Observation): Promise<void> {
    const active = new Set(domains.flatMap(({ name, state }) => (isActive(state) ? [name] : [])));
    const stopped = [...this.#watchers.keys()].filter((guest) => !active.has(guest));
    for (const guest of stopped) this.#forget(guest);
    // The protocol also resumes a paused guest immediately, even if the agent exited before recording its start.
    const started = domains.filter(
      ({ name, state }) => state === "paused" && this.#deps.ownership.guest(name)?.needsRecord,
    );
    await settledWithin(
      finalRecordMs,
      ...stopped.map((guest) => this.#tryRecord(guest)),
      ...started.map(({ name }) => this.recordStart(name)),
    );
  }

  /**
   * Updates only the replicas in a guest's record with the result of `find`, because before a start this host's
   * definition may be older than the record's. `find` runs in the guest's queue. The voters learn of the new version
   * afterward.
   */
  amendReplicas(
    guest: GuestId,
    find: () => Promise<readonly RecordedReplicas[]>,
    isRetained?: (resource: string) => boolean,
  ): Promise<void> {
    const { home, ownership, records } = this.#deps;
    return this.#exclusively(guest, async () => {
      const first = records.get(guest) === undefined ? await this.#describeDefined(guest) : undefined;
      const found = await find();
      const replicas = replicasOf(this.#deps, guest).amended(found, isRetained);
      const [view, held] = [ownership.guest(guest), records.get(guest)];
      const base = held ?? first;
      if (replicas === undefined || base === undefined || this.#isStopped) return;
      const { replicas: _before, ...rest } = { applied: true, ...base };
      const next = nextStateVersion(home.self, view?.claim?.epoch ?? 0, held, view?.record?.version);
      const record = { ...rest, ...next, ...(replicas.length > 0 && { replicas }) };
      this.#inputs.delete(guest);
      await this.#store(record);
      this.#announce(record, false);
      this.#logReplicas(guest, held?.replicas ?? [], replicas);
    });
  }

  #logReplicas(guest: GuestId, before: readonly RecordedReplicas[], after: readonly RecordedReplicas[]): void {
    for (const { resource, only, stale } of after) {
      const earlier = before.find((pair) => pair.resource === resource);
      if (earlier?.only === only && earlier?.stale === stale) continue;
      const lacking =
        only === undefined ? stale && `the replica on ${stale} has failed` : `only the replica on ${only} is current`;
      const text = `${guest}: ${lacking ?? "both replicas are current again"} (${resource})`;
      this.#deps.eventLog.write({ level: lacking === undefined ? "info" : "warning", code: "REPLICA", guest, text });
    }
  }

  async #describeDefined(guest: GuestId): Promise<Content | undefined> {
    const { texts } = await (await this.#deps.hypervisors.of(guest)).domainXml([guest], "inactive");
    const inactive = texts.get(guest);
    return inactive === undefined
      ? undefined
      : this.#describe(guest, { epoch: 0, isLive: false, inactive, active: undefined });
  }

  /** Embedded and test guests write no data, so they are recorded only if the policy lacks their definition. */
  #isRecorded(guest: GuestId): boolean {
    const { policy, ownership, hypervisors } = this.#deps;
    if (!policy.promises.has(guest) || policy.isManaged(guest)) return false;
    return (policy.needsDefinition(guest) || hypervisors.hasMemory(guest)) && ownership.owns(guest);
  }

  async #work(): Promise<void> {
    for (const guest of this.#due) {
      this.#due.delete(guest);
      await this.#tryRecord(guest);
    }
    this.#workers -= 1;
  }

  async #tryRecord(guest: GuestId, isStart = false): Promise<void> {
    await this.#exclusively(guest, () => this.#record(guest, isStart)).catch((error: unknown) =>
      this.#report(guest, error),
    );
  }

  #report(guest: GuestId, error: unknown): void {
    const text = `the state of ${guest} could not be recorded: ${reasonOf(error)}`;
    if (!this.#isStopped && this.#problems.get(guest) !== text)
      this.#deps.eventLog.write({ level: "warning", code: "DEFINITION", guest, text });
    this.#problems.set(guest, text);
  }

  #exclusively(guest: GuestId, work: () => Promise<void>): Promise<void> {
    const result = (this.#running.get(guest) ?? Promise.resolve()).then(work);
    const settled: Promise<unknown> = result
      .catch(() => {})
      .then(() => this.#running.get(guest) === settled && this.#running.delete(guest));
    this.#running.set(guest, settled);
    return result;
  }

  async #record(guest: GuestId, isStart: boolean): Promise<void> {
    const inputs = await this.#read(guest, isStart);
    if (inputs === undefined) return;
    if (this.#deps.records.get(guest)?.applied === true && isDeepStrictEqual(inputs, this.#inputs.get(guest))) return;
    this.#inputs.set(guest, inputs);
    try {
      await this.#commit(guest, await this.#describe(guest, inputs), inputs.epoch, isStart);
    } catch (error) {
      this.#inputs.delete(guest);
      throw error;
    }
  }

  /** Returns undefined while the hypervisor's copy may be older than the record. */
  async #read(guest: GuestId, isStart: boolean): Promise<Inputs | undefined> {
    const { home, ownership, domains, records, hypervisors } = this.#deps;
    const view = ownership.guest(guest);
    if (view?.owned !== true) return undefined;
    const state = domains.byName.get(guest)?.state;
    // A paused copy in phase `starting` may be a stale one that is about to be destroyed.
    const isLive =
      isStart || (state !== undefined && isActive(state) && !["starting", "isolated", "unknown"].includes(view.phase));
    const held = records.get(guest);
    // A fenced owner may know its successor's claim. A record under that epoch could outrank the successor's.
    const epoch = view.claim?.owner === home.self ? view.claim.epoch : 0;
    const isOwn = held?.host === versionHost(home.self);
    // Another host has recorded the guest under a later claim, which this host has not seen yet.
    if (!isStart && !isOwn && Math.max(epoch, view.record?.version.epoch ?? 0) < (held?.epoch ?? 0)) return undefined;
    if (!isLive && !(isOwn && held.applied && isRecordCurrent(held, view.record?.version))) return undefined;
    const hypervisor = await hypervisors.of(guest);
    const read = async (which: "active" | "inactive") => {
      const { texts, redacted } = await hypervisor.domainXml([guest], which);
      // With the passwords redacted, the next owner would start the guest unprotected.
      if (redacted?.has(guest)) throw new AgentError("OPERATION_FAILED", "libvirt does not reveal its passwords");
      return texts.get(guest);
    };
    const [active, inactive] = await Promise.all([isLive ? read("active") : undefined, read("inactive")]);
    // For a domain that has just stopped, libvirt returns the inactive definition, which has no `id`.
    const running = /^<domain\b[^>]*\sid=/.test(active ?? "") ? active : undefined;
    if (running === undefined && !isOwn && hypervisors.hasMemory(guest)) return undefined;
    return inactive === undefined ? undefined : { epoch, isLive, inactive, active: running };
  }

  async #describe(guest: GuestId, { inactive, active }: Inputs): Promise<Content> {
    const { home, records, hypervisors } = this.#deps;
    const [defined, live] = [rootOf(inactive), active === undefined ? undefined : rootOf(active)];
    const uuid = /<uuid>\s*([^<\s]+)/.exec(inactive)?.[1] ?? "";
    // A snapshot may be missing from the inactive definition, temporarily or permanently.
    const merged = live === undefined ? defined : onOverlays(defined, live);
    const sourcesOf = (root: XmlElement) => writtenDisks(root).map(({ source }) => source.place);
    const xml = isDeepStrictEqual(sourcesOf(merged), sourcesOf(defined)) ? inactive : writeXml(merged);
    const applied = this.#applied.get(uuid);
    const inForce = applied && { stated: applied.stated, ...(applied.applied !== xml && { applied: applied.applied }) };
    const base = { guest, uuid, xml, ...(inForce && { policy: inForce }) };
    if (!hypervisors.hasMemory(guest)) return { ...base, disks: [], firmware: [] };
    const held = records.get(guest);
    const disks =
      live === undefined ? (held?.disks ?? []) : await this.#inspect(guest, live, held?.applied ? held.disks : []);
    const before = held?.firmware ?? [];
    const firmwareAt = live === undefined ? before.map(locationOf) : firmwareLocations(live);
    const read = firmwareAt.length === 0 ? [] : await readFirmware(firmwareAt, diskHost(), home.self);
    if (live !== undefined) this.#watch(guest, read);
    // libvirt removes the source's copy after a migration, before the destination has recorded its own.
    const gone = before.filter(
      ({ path }) => firmwareAt.some((at) => at.path === path) && !read.some((at) => at.path === path),
    );
    const addresses = disks.some(({ source }) => source.type === "network") && {
      addresses: ownIpAddresses().slice(0, 64),
    };
    return { ...base, disks, firmware: [...read, ...gone], ...addresses };
  }

  /** A disk that cannot be inspected keeps its previous fingerprint. */
  async #inspect(guest: GuestId, live: XmlElement, before: readonly RecordedDisk[]): Promise<RecordedDisk[]> {
    const { home, policy } = this.#deps;
    const disks = writtenDisks(live);
    const sources = disks.map(({ source }) => source);
    const inspected = await inspectDisks(sources, diskHost(policy.resolveVolume), home.self);
    if (inspected.some(({ status }) => status.is === "unknown")) this.#incomplete.add(guest);
    return disks.map((disk, index) => {
      const { status, ...found } = inspected[index] as InspectedDisk;
      const earlier = before.find(({ source }) => source.place === disk.source.place);
      // If a running guest's disk is missing, it was unlinked or is outside the agent's sandbox.
      const unseen: DiskFingerprint = earlier ?? { shared: found.shared, ids: [] };
      const { shared, ids, inode } = status.is === "present" || status.is === "denied" ? found : unseen;
      return { ...disk, shared, ids, ...(inode !== undefined && { inode }) };
    });
  }

  async #commit(guest: GuestId, described: Content, epoch: number, isStart: boolean) {
    const { home, ownership, records } = this.#deps;
    const view = ownership.guest(guest);
    if (view?.owned !== true || this.#isStopped) return;
    const held = records.get(guest);
    const content =
      held?.replicas === undefined ? described : { ...described, replicas: replicasOf(this.#deps, guest).recorded };
    const next = nextStateVersion(home.self, epoch, held, view.record?.version);
    const isOwn = held !== undefined && held.host === next.host && held.epoch === next.epoch;
    const isSame = isOwn && isDeepStrictEqual({ ...held, serial: next.serial }, { ...content, ...next, applied: true });
    const isCurrent = isSame && isRecordCurrent(held, view.record?.version);
    const record = isCurrent ? held : { ...content, ...next, applied: true };
    if (!isCurrent) await this.#store(record);
    const hasState = content.disks.length + content.firmware.length > 0;
    const isOtherData =
      held?.host !== next.host ||
      held.serial !== view.record?.version.serial ||
      !isDeepStrictEqual(held.disks, content.disks);
    this.#announce(record, isStart && hasState && isOtherData);
  }

  /** Persists the record before publishing it: after a crash, the voters must not name a record that no host has. */
  async #store(record: StoredRecord): Promise<void> {
    const { records, recordExchange, events } = this.#deps;
    await records.offer(record).catch((error: unknown) => this.#report(record.guest, error));
    recordExchange.publish(record);
    events.emit("record-changed", record.guest);
  }

  #announce({ guest, epoch, serial, host, replicas }: StateRecord, blocksResume: boolean): void {
    const version = { epoch, serial, host };
    this.#deps.protocol.handle({
      kind: "recorded",
      guest,
      version,
      blocksResume,
      ...(hasSoleReplica(replicas) && { hasSoleReplica: true }),
    });
  }

  #watch(guest: GuestId, firmware: readonly RecordedFirmware[]): void {
    if (this.#watchers.has(guest) || this.#isStopped || firmware.length === 0) return;
    const changed = () => {
      this.#inputs.delete(guest);
      this.request(guest);
    };
    const watchers: FSWatcher[] = [];
    try {
      for (const { path, shared } of firmware)
        if (!shared) watchers.push(watch(path, { persistent: false }, changed).on("error", changed));
    } catch (error) {
      for (const watcher of watchers) watcher.close();
      this.#incomplete.add(guest);
      this.#report(guest, error);
      return;
    }
    this.#watchers.set(guest, watchers);
    // The firmware state may have changed between the read and the start of the watch.
    changed();
  }

  #forget(guest: GuestId): void {
    for (const watcher of this.#watchers.get(guest) ?? []) watcher.close();
    this.#watchers.delete(guest);
    this.#problems.delete(guest);
    this.#inputs.delete(guest);
  }
}

function locationOf({ kind, path, isDirectory }: RecordedFirmware) {
  return { kind, path, isDirectory };
}

function rootOf(xml: string): XmlElement {
  const parse = parseXml(xml);
  if (!parse.ok) throw new AgentError("XML_INVALID", "its definition cannot be parsed");
  return parse.root;
}
