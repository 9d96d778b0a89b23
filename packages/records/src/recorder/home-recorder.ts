/**
 * A guest that is kept off has no owner, but it has a home: the host that made its newest record. The home goes on
 * recording, so that what an operator restores or repairs there counts. These records keep the epoch of the last run,
 * so none of them can outrank the record of a later one.
 */

import { endsWith, type GuestId, isRecordCurrent, versionHost } from "@berth/claims";
import { withDomainName } from "@berth/domain-xml";
import { detachedDisks } from "../detached-disks.ts";
import { type FoundDisk, isSameDisk } from "../disks.ts";
import { meaningOf, meantRecord } from "../identity/promise-meaning.ts";
import { hasRequiredRecord } from "../identity/required-record.ts";
import { type ExtensionChange, extended, type OffState } from "../record-extension.ts";
import { Refusal } from "../refusal.ts";
import { outlivedDisks } from "../start/outlived-disks.ts";
import { idOf, isPredecessor, type StateRecord, type StoredRecord } from "../state-record.ts";
import { attempt, run, sleep, type Task, type TaskQueues } from "../task.ts";
import { uuidIn } from "../written-disks.ts";
import { type Content, describe } from "./describe.ts";
import { isOnSameMount, type RunningJobs } from "./describe-images.ts";
import type { HistoryKeeper } from "./history-keeper.ts";
import { keptFiles } from "./kept-files.ts";
import type { RecordWriter, RecordWriterPorts } from "./record-writer.ts";

export interface HomePorts extends RecordWriterPorts {
  /** Whether the last poll found the guest active. */
  isActive(guest: GuestId): boolean;
  /** Whether the guest of the name's record has another name now. */
  isRenamed(guest: GuestId): boolean;
  endStop(guest: GuestId): void;
  runningJobs(guest: GuestId): Task<RunningJobs | undefined>;
  /** Calls `changed` whenever one of the paths changes. Throws if it cannot. @returns a function that ends the watch */
  watch(paths: readonly string[], changed: () => void): () => void;
}

interface Dependencies {
  readonly queues: TaskQueues<GuestId>;
  readonly writer: RecordWriter;
  readonly history: HistoryKeeper;
  /** Whether the hypervisor has been polled, and the agent is not stopping. */
  isRunning(): boolean;
  onFirmwareChanged(guest: GuestId): void;
  report(guest: GuestId, error: unknown): void;
}

/** Delay before recording. It is longer than for a running guest, because operators' tools write files in steps. */
const debounceMs = 100;
const concurrency = 4;

/** An undone restore brings the guest's snapshots back, and what was known of its replicas. */
export type Restored = Pick<ExtensionChange, "history" | "lastRestore"> & {
  readonly replicas?: StateRecord["replicas"] | undefined;
};

export class HomeRecorder {
  readonly #ports: HomePorts;
  readonly #deps: Dependencies;
  readonly #due = new Set<GuestId>();
  /** Removed guests that await a full recording. Policy may name a new guest of that name before then. */
  readonly #removed = new Set<GuestId>();
  /** Removed guests that are queued for a record of the removal alone. */
  readonly #unmarked = new Set<GuestId>();
  readonly #watches = new Map<GuestId, () => void>();
  #workers = 0;

  constructor(ports: HomePorts, deps: Dependencies) {
    this.#ports = ports;
    this.#deps = deps;
  }

  request(guest: GuestId): void {
    const isOwned = this.#ports.guest(guest)?.owned === true;
    if (isOwned || this.#offState(guest) === undefined) {
      if (!isOwned || this.#ports.isActive(guest)) this.#unwatch(guest);
      return;
    }
    this.#due.add(guest);
    if (this.#workers < concurrency) run(this.#work());
  }

  /** Records the guests that have been stopped, removed or started since their last record. */
  onPolled(guests: readonly GuestId[]): void {
    for (const guest of guests) {
      const recorded = this.#ports.records.get(guest)?.extension?.off;
      if (recorded === "deleted") continue;
      const off = this.#offState(guest);
      if (off === undefined) this.#removed.delete(guest);
      else if (off === "removed" && off !== recorded) this.#removed.add(guest);
      if ((off !== recorded || this.#removed.has(guest)) && !this.#deps.queues.has(guest)) this.request(guest);
      if (this.#removed.has(guest) && recorded !== "removed" && !this.#unmarked.has(guest)) {
        this.#unmarked.add(guest);
        if (this.#unmarked.size === 1) run(this.#markRemovals());
      }
    }
  }

  /**
   * Persists removals without waiting for the hypervisor or the disks, so that a restarted agent still knows them. A
   * guest that is being recorded is left to the next poll, because its storage may hang.
   */
  *#markRemovals(): Task {
    const { queues, report } = this.#deps;
    for (const guest of this.#unmarked) {
      const outcome = queues.has(guest) ? undefined : yield* attempt(queues.inTurn(guest, this.#markRemoval(guest)));
      if (outcome?.ok === false) report(guest, outcome.error);
      this.#unmarked.delete(guest);
    }
  }

  *#markRemoval(guest: GuestId): Task {
    const held = this.#ports.records.get(guest);
    if (held === undefined || held.disks.length === 0 || !this.#removed.has(guest)) return;
    if (this.#ports.guest(guest)?.owned === true || this.#offState(guest) === undefined) return;
    const detached = detachedDisks(this.#ports, held);
    yield* this.#deps.writer.commitAtHome(held, extended(held, { off: "removed", detached }));
  }

  isKeptOff(guest: GuestId): boolean {
    return (
      (this.#ports.wantedState(guest) ?? "running") !== "running" || this.#ports.guest(guest)?.stoppedBy !== undefined
    );
  }

  /**
   * Records the guest now, if this host is its home.
   * @param deletedVolumes the disks that their pools no longer have, which an inspection does not show
   */
  record(guest: GuestId, deletedVolumes: readonly string[] = []): Task {
    return this.#deps.queues.inTurn(guest, this.#record(guest, deletedVolumes));
  }

  /** Records on behalf of a lost home that the guest's disks are gone. Only shared storage can show that here. */
  recordDeletion(guest: GuestId, deletedVolumes: readonly string[]): Task {
    return this.#deps.queues.inTurn(guest, this.#recordDeletion(guest, deletedVolumes));
  }

  *#recordDeletion(guest: GuestId, deletedVolumes: readonly string[]): Task {
    const ports = this.#ports;
    const held = ports.records.get(guest);
    if (held === undefined || !held.disks.every(({ shared }) => shared)) return;
    const change = { off: "removed", detached: detachedDisks(ports, held) } as const;
    const content = yield* this.#withoutDefinition(held, change, deletedVolumes);
    const isCurrent = ports.records.get(guest) === held && isRecordCurrent(held, ports.guest(guest)?.requiredRecord);
    if (!isCurrent || ports.wantedState(guest) !== "removed" || content === held) return;
    if (content.extension?.off !== "deleted") return;
    yield* this.#deps.writer.commitAtHome(held, content);
    if (endsWith("stop", "disk deletion")) ports.endStop(guest);
  }

  /**
   * Makes this host the home of a guest that a restore has defined here, whichever host was its home before.
   * @param epochFloor the epoch of a rebuild, or 0
   * @param id absent for a new guest
   * @throws Refusal unless the guest is kept off and runs nowhere
   */
  recordRestore(guest: GuestId, epochFloor: number, id?: string, restored: Restored = {}): Task {
    const { history = { packed: "", revertsTo: [] }, lastRestore, replicas } = restored;
    return this.#deps.queues.inTurn(guest, this.#becomeHome(guest, { history, lastRestore }, epochFloor, id, replicas));
  }

  /**
   * Gives a guest that has never run its first record, and with that its id. This host becomes its home.
   * @throws Refusal unless the guest is defined here, is kept off and runs nowhere
   */
  recordFirst(guest: GuestId, epochFloor: number, id?: string): Task {
    return this.#deps.queues.inTurn(guest, this.#recordFirst(guest, epochFloor, id));
  }

  /** Whether no host owns the guest or is about to start it. */
  isOff(guest: GuestId): boolean {
    const view = this.#ports.guest(guest);
    const isClaimed = view?.owned === true || typeof view?.claim?.owner === "string";
    return this.isKeptOff(guest) && !isClaimed && !this.#ports.isActive(guest);
  }

  /** Whether policy promises the guest, which is off, and this host has its newest state. */
  isOffAtHome(guest: GuestId): boolean {
    return this.#offState(guest) === "stopped" && this.isOff(guest);
  }

  /**
   * Records that the guest is about to get a new domain here, which has no snapshots at first. Otherwise an agent that
   * restarts before they are back would record that the guest has none.
   */
  aboutToDefine(guest: GuestId): Task {
    return this.#deps.queues.inTurn(guest, this.#markHistoryDetached(guest));
  }

  *#markHistoryDetached(guest: GuestId): Task {
    const ports = this.#ports;
    const held = ports.records.get(guest);
    if (held?.applied !== true || held.host !== versionHost(ports.self)) return;
    const { history, renamedFrom } = held.extension ?? {};
    // A higher version must not hide the last record that was made under the former name.
    if (!history?.packed || (renamedFrom !== undefined && !this.#hasEndedHere(renamedFrom, held))) return;
    yield* this.#deps.writer.commitAtHome(held, extended(held, { isHistoryDetached: true }));
  }

  *#recordFirst(guest: GuestId, epochFloor: number, id: string | undefined): Task {
    const ports = this.#ports;
    if (meantRecord(ports, guest) !== undefined) return;
    const isKnown = isRecordCurrent(ports.records.get(guest), ports.guest(guest)?.requiredRecord);
    if (!isKnown || meaningOf(ports, guest).is !== "new") throw new Refusal(`the record of ${guest} is not here`);
    const history = yield* this.#deps.history.read(guest);
    yield* this.#becomeHome(guest, history, epochFloor, id);
  }

  *#becomeHome(
    guest: GuestId,
    history: ExtensionChange,
    epochFloor: number,
    id: string | undefined,
    replicas?: Restored["replicas"],
  ): Task {
    const ports = this.#ports;
    const inactive = yield* ports.definition(guest, "inactive");
    if (inactive === undefined) throw new Refusal(`${guest} is not defined here`);
    const circumstances = { images: "at home", isRestored: true } as const;
    const { content } = yield* describe(ports, guest, { inactive, active: inactive }, circumstances);
    if (!this.isOff(guest)) throw new Refusal(`${guest} was started meanwhile`);
    const change = {
      ...history,
      isHistoryDetached: undefined,
      off: "stopped",
      detached: undefined,
      renamedFrom: undefined,
      sizes: undefined,
    } as const;
    yield* this.#deps.writer.commitAsHome(
      extended({ ...content, ...(replicas && { replicas }) }, change),
      epochFloor,
      id,
    );
    this.#removed.delete(guest);
    this.watch(guest);
  }

  stop(): void {
    for (const guest of [...this.#watches.keys()]) this.#unwatch(guest);
  }

  *#work(): Task {
    this.#workers += 1;
    yield* sleep(this.#ports, debounceMs);
    for (const guest of this.#due) {
      this.#due.delete(guest);
      const outcome = yield* attempt(this.record(guest));
      if (!outcome.ok) this.#deps.report(guest, outcome.error);
    }
    this.#workers -= 1;
  }

  /** Undefined unless this host is the guest's home, and the guest has been kept off since its last run. */
  #offState(guest: GuestId): OffState | undefined {
    const ports = this.#ports;
    const held = ports.records.get(guest);
    if (held?.applied !== true || held.host !== versionHost(ports.self) || ports.isActive(guest)) return undefined;
    const [view, wanted] = [ports.guest(guest), ports.wantedState(guest)];
    if (wanted === undefined || !this.#deps.isRunning() || ports.isRenamed(guest)) return undefined;
    if (!hasRequiredRecord(ports, guest, view?.record?.version ?? view?.requiredRecord)) return undefined;
    const { off, renamedFrom } = held.extension ?? {};
    if (renamedFrom !== undefined && off === undefined && !this.#hasEndedHere(renamedFrom, held)) return undefined;
    if (wanted !== "removed" && off !== "deleted" && meantRecord(ports, guest) === undefined) return "removed";
    const isClaimed = typeof view?.claim?.owner === "string" && view.claim.epoch > held.epoch;
    if (isClaimed || !this.isKeptOff(guest)) return off && "wanted";
    // An earlier release's record of a removed guest may be older than one under another name (renames.ts).
    return wanted === "removed" ? held.extension && "removed" : "stopped";
  }

  /** Whether the run under a former name is over, and the record is its last one. */
  #hasEndedHere(former: GuestId, held: StoredRecord): boolean {
    const [view, last] = [this.#ports.guest(former), this.#ports.records.get(former)];
    // Another guest has got the name, which it does only once this one has left it.
    if (last !== undefined && idOf(last) !== idOf(held)) return true;
    if (this.#ports.isActive(former) || view?.owned === true) return false;
    const isClaimed = typeof view?.claim?.owner === "string" && view.claim.epoch > held.epoch;
    return (
      !isClaimed &&
      isRecordCurrent(held, this.#ports.records.get(former)) &&
      isRecordCurrent(held, view?.requiredRecord)
    );
  }

  *#record(guest: GuestId, deletedVolumes: readonly string[]): Task {
    const ports = this.#ports;
    const [held, off] = [ports.records.get(guest), this.#offState(guest)];
    if (held === undefined || off === undefined) return;
    this.watch(guest);
    const wasRemoved = this.#removed.has(guest);
    const content = yield* this.#describe(held, off, deletedVolumes);
    if (ports.records.get(guest) !== held || this.#offState(guest) === undefined) return;
    yield* this.#deps.writer.commitAtHome(held, content);
    if (wasRemoved || content.extension?.off === "deleted") this.#removed.delete(guest);
    if (content !== held && content.extension?.off === "deleted" && endsWith("stop", "disk deletion"))
      ports.endStop(guest);
    for (const disk of held.extension?.off === "deleted" ? [] : content.disks) {
      if (disk.ids.length === 0 || held.disks.some((earlier) => isSameDisk(earlier, disk))) continue;
      const text = `${guest} was given another image on ${ports.self} while it was off, and will start from it: ${disk.source.place}`;
      ports.log({ level: "info", code: "GUEST_CHANGED_OFF", guest, text });
    }
  }

  *#describe(held: StoredRecord, off: OffState, deletedVolumes: readonly string[]): Task<Content> {
    const ports = this.#ports;
    const { guest } = held;
    const isMeant = meantRecord(ports, guest) !== undefined;
    const detached = isMeant ? detachedDisks(ports, held) : (held.extension?.detached ?? []);
    const { name, inactive } = yield* this.#definitionOf(held);
    if (inactive === undefined) return yield* this.#withoutDefinition(held, { off, detached }, deletedVolumes);
    const uuid = uuidIn(inactive);
    if (uuid !== held.uuid && uuid !== (ports.promisedUuid(guest) ?? uuid)) return extended(held, { off });
    // `virsh domrename` has given the name to a known guest, whose record follows it once the policy does.
    const isOthers = ports.records.withUuid(uuid).some((other) => other.guest !== guest && other.uuid === uuid);
    if (uuid !== held.uuid && isOthers) return extended(held, { off });
    const isRedefined = uuid !== held.uuid && this.#statesNewUuid(guest);
    // The domain may be that of the name's next guest, which gets its record when it starts.
    if (!isMeant && !isRedefined && held.extension?.off !== "deleted") return extended(held, { off });
    const history = yield* this.#deps.history.read(name);
    const jobs = yield* ports.runningJobs(guest);
    const { content } = yield* describe(ports, guest, { inactive, active: inactive, jobs }, { images: "at home" });
    return extended(content, { ...history, off: isRedefined ? "stopped" : off, detached });
  }

  /** Whether a guest that is kept off is promised with a UUID that no record has, as after an edit by an operator. */
  #statesNewUuid(guest: GuestId): boolean {
    const ports = this.#ports;
    const isStated = ports.promisedUuid(guest) !== undefined && ports.promisedId(guest) === undefined;
    return (
      isStated && ports.wantedState(guest) !== "removed" && this.isOff(guest) && meaningOf(ports, guest).is === "new"
    );
  }

  /** Reads the inactive definition. A renamed guest is defined under its former name until its next start. */
  *#definitionOf(held: StoredRecord): Task<{ name: GuestId; inactive?: string | undefined }> {
    const { guest, uuid, extension } = held;
    const inactive = yield* this.#ports.definition(guest, "inactive");
    if (inactive !== undefined && !isPredecessor(held, uuidIn(inactive))) return { name: guest, inactive };
    for (const name of extension?.formerNames ?? []) {
      const xml = this.#ports.isActive(name) ? undefined : yield* this.#ports.definition(name, "inactive");
      if (xml !== undefined && uuidIn(xml) === uuid) return { name, inactive: withDomainName(xml, guest) };
    }
    return { name: guest };
  }

  /** Describes an undefined guest. It keeps its state while its disks exist, because policy may promise it again. */
  *#withoutDefinition(
    held: StoredRecord,
    change: { readonly off: OffState; readonly detached: readonly string[] },
    deletedVolumes: readonly string[],
  ): Task<Content> {
    const { guest, uuid, xml, disks, extension } = held;
    if (extension?.off === "deleted") return held;
    const isRemoved = this.#removed.has(guest) || [change.off, extension?.off].includes("removed");
    if (!isRemoved || disks.length === 0) return extended(held, change);
    const found = yield* this.#ports.inspectDisks(disks.map(({ source }) => source));
    // Replaced disks count as gone, as they may be a new guest's, unless a restore of them would need firmware state.
    const gone = disks.filter((disk, index) => {
      if (deletedVolumes.includes(disk.source.place)) return true;
      const here = found[index] as FoundDisk;
      const isReplaced = here.status.is === "present" && here.shared === disk.shared && !isSameDisk(disk, here);
      return (
        (here.status.is === "missing" || (isReplaced && held.firmware.length === 0)) &&
        isOnSameMount(held, disk.source.place, here)
      );
    });
    // A deletion keeps detached images and those that the guest never ran with. They hold none of its state.
    const kept = [...change.detached, ...(extension?.unopened ?? [])];
    const isGone = gone.length > 0 && disks.every((disk) => gone.includes(disk) || kept.includes(disk.source.place));
    if (!endsWith("state record", isGone ? "disk deletion" : "deletion"))
      return extended(held, { ...change, ...keptFiles(held, found) });
    const retired = yield* outlivedDisks(this.#ports, held);
    const { formerUuids, formerNames } = extension ?? {};
    return extended<Content>(
      { guest, uuid, xml, disks: [], firmware: [] },
      { off: "deleted", formerUuids, formerNames, deletedEpoch: held.epoch, retired },
    );
  }

  /** Watches a stopped guest's firmware state. Each recording calls this, because a replaced file loses its watch. */
  watch(guest: GuestId): void {
    const firmware = this.#ports.records.get(guest)?.firmware ?? [];
    this.#unwatch(guest);
    const paths = firmware.flatMap(({ path, shared }) => (shared ? [] : [path]));
    try {
      if (paths.length > 0)
        this.#watches.set(
          guest,
          this.#ports.watch(paths, () => this.#deps.onFirmwareChanged(guest)),
        );
    } catch {
      // The file is being replaced. The next tick finds the new one, and so does a start.
    }
  }

  #unwatch(guest: GuestId): void {
    this.#watches.get(guest)?.();
    this.#watches.delete(guest);
  }
}
