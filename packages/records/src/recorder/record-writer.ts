/** Gives a guest's new state record its version, stores and publishes it, and announces it to the protocol. */

import {
  type GuestId,
  hasSoleReplica,
  isRecordCurrent,
  nextStateVersion,
  type RecordedReplicas,
  versionHost,
} from "@berth/claims";
import { withDigest } from "../firmware-digest.ts";
import { displacedBy, remainingDisplaced } from "../identity/displaced-guests.ts";
import { identify, newId } from "../identity/guest-id.ts";
import { guestsOfUuid } from "../identity/known-guests.ts";
import type { BasePorts } from "../ports.ts";
import { extended } from "../record-extension.ts";
import type { RecordStore } from "../record-store.ts";
import { Refusal } from "../refusal.ts";
import { type ReplicaSources, replicasOf } from "../replicas-of.ts";
import { isSameValue } from "../same-value.ts";
import { type StateRecord, type StoredRecord, storageOf } from "../state-record.ts";
import { attempt, type Task } from "../task.ts";
import { type Content, type DescribePorts, describe } from "./describe.ts";

export interface RecordWriterPorts extends BasePorts, DescribePorts, ReplicaSources {
  readonly records: DescribePorts["records"] & Pick<RecordStore, "offer">;
  /** Undefined if the hypervisor has no such domain. Fails if it does not respond or withholds passwords. */
  definition(guest: GuestId, which: "active" | "inactive"): Task<string | undefined>;
  randomId(): string;
  publish(record: StateRecord): void;
  recordChanged(guest: GuestId): void;
}

interface RecorderHooks {
  isStopped(): boolean;
  /** The guest's record is about to change although its definitions have not. */
  onAmending(guest: GuestId): void;
  report(guest: GuestId, error: unknown): void;
}

const unseenSerials = 100_000;

/** The caller runs one task per guest at a time. */
export class RecordWriter {
  readonly #ports: RecordWriterPorts;
  readonly #recorder: RecorderHooks;

  constructor(ports: RecordWriterPorts, recorder: RecorderHooks) {
    this.#ports = ports;
    this.#recorder = recorder;
  }

  /** Whether another host has recorded the guest under a later claim, which this host may not have seen yet. */
  isSuperseded(guest: GuestId, epoch: number): boolean {
    const ports = this.#ports;
    const held = ports.records.get(guest);
    if (held === undefined || held.host === versionHost(ports.self)) return false;
    return Math.max(epoch, ports.guest(guest)?.record?.version.epoch ?? 0) < held.epoch;
  }

  *commit(guest: GuestId, described: Content, epoch: number, isStart: boolean): Task {
    const ports = this.#ports;
    const view = ports.guest(guest);
    if (view?.owned !== true || this.#recorder.isStopped()) return;
    // Describing the guest can take so long that it has failed over meanwhile. A lease rules that out.
    if (this.isSuperseded(guest, epoch)) {
      if (!isStart) return;
      if (view.isInGossipMode !== true && ports.standing().leaseRemainingMs <= 0)
        throw new Refusal("this host has no lease, and another host has recorded the guest under a later claim");
    }
    const held = ports.records.get(guest);
    const replicas = held?.replicas && { replicas: replicasOf(ports, guest).recorded };
    const identified = this.#identified({ ...described, ...replicas }, held);
    const content = extended(identified, { displaced: displacedBy(identified, held, ports.self) });
    const next = nextStateVersion(ports.self, epoch, held, view.record?.version);
    const isOwn = held !== undefined && held.host === next.host && held.epoch === next.epoch;
    const isSame = isOwn && isSameValue({ ...held, serial: next.serial }, { ...content, ...next, applied: true });
    const isCurrent = isSame && isRecordCurrent(held, view.record?.version);
    const record = isCurrent ? held : { ...content, ...next, applied: true };
    if (!isStart && !isSameValue(placesOf(held), placesOf(content))) ports.handle({ kind: "recording-disks", guest });
    if (!isCurrent) yield* this.#store(record);
    const hasState = storageOf(content).length + content.firmware.length > 0;
    const isOtherData =
      held?.host !== next.host ||
      (held.extension?.off !== undefined && view.record?.isPending === true) ||
      held.serial !== view.record?.version.serial ||
      !isSameValue(storageOf(held), storageOf(content));
    this.#announce(record, isStart && hasState && isOtherData);
  }

  /** Stores a stopped guest's record unannounced. No claim carries its version, so a start queries the home. */
  *commitAtHome(held: StoredRecord, described: Content): Task {
    const { guest, epoch, serial, host, replicas } = held;
    const isDeleted = described.extension?.off === "deleted";
    const identified = this.#identified(yield* this.#withLastFirmware(held, described), held);
    const displaced = isDeleted ? yield* remainingDisplaced(this.#ports, held) : displacedBy(identified, held, host);
    if (this.#ports.records.get(guest) !== held) return;
    const content = extended(identified, { displaced });
    const record = { ...content, ...(replicas && { replicas }), epoch, serial, host, applied: true };
    if (!isSameValue(record, held)) yield* this.#store({ ...record, serial: serial + 1 });
  }

  /** The last record of a run may not have reached the disk before a power cut, so the first one after it reads the files. */
  *#withLastFirmware(held: StoredRecord, described: Content): Task<Content> {
    const local = held.firmware.filter(({ shared }) => !shared);
    if (held.extension?.off !== undefined || described.firmware !== held.firmware || local.length === 0)
      return described;
    const read = yield* this.#ports.readFirmware(
      local.map(({ kind, path, isDirectory }) => ({ kind, path, isDirectory })),
    );
    const firmware = held.firmware.map((recorded) => {
      const found = read.find(({ path, shared, files }) => path === recorded.path && !shared && files !== undefined);
      return found === undefined || recorded.shared ? recorded : withDigest(found, this.#ports.digest);
    });
    return { ...described, firmware };
  }

  /**
   * Stores the record of a guest that was restored here, or that has never run. It has the epoch of the last claim, so
   * that the next run outranks it, and a serial above any that a lost home may have reached meanwhile.
   * @param id that of the guest which continues. Without it, the guest is a new one.
   */
  *commitAsHome(described: Content, epochFloor: number, id?: string): Task {
    const ports = this.#ports;
    const { guest, uuid } = described;
    const [held, view] = [ports.records.get(guest), ports.guest(guest)];
    const epoch = Math.max(epochFloor, view?.claim?.epoch ?? 0);
    const earlier = guestsOfUuid(ports, uuid).find((each) => each.id === id);
    const next = nextStateVersion(ports.self, epoch, held, earlier, view?.record?.version, view?.requiredRecord);
    const replicas = held?.replicas?.filter(({ resource }) => placesOf(described).some((at) => at.includes(resource)));
    const formerNames = earlier && earlier.name !== guest && { formerNames: [earlier.name] };
    const identified = extended(described, {
      ...formerNames,
      id: id ?? newId(ports.promisedId(guest) ?? uuid, ports.randomId()),
      wasRemoved: undefined,
      wasRewritten: undefined,
      deletedId: undefined,
    });
    const content = extended(identified, { displaced: displacedBy(identified, held, ports.self) });
    const version = { ...next, serial: next.serial + unseenSerials };
    yield* this.#store({ ...content, ...(replicas?.length && { replicas }), ...version, applied: true });
  }

  #identified(described: Content, held: StateRecord | undefined): Content {
    return extended(described, identify(this.#ports, described, held));
  }

  /** Persists the record before publishing it: after a crash, the voters must not name a record that no host has. */
  *#store(record: StoredRecord): Task {
    const outcome = yield* attempt(this.#ports.records.offer(record));
    if (!outcome.ok) this.#recorder.report(record.guest, outcome.error);
    this.#ports.publish(record);
    this.#ports.recordChanged(record.guest);
  }

  #announce({ guest, epoch, serial, host, replicas }: StateRecord, blocksResume: boolean): void {
    this.#ports.handle({
      kind: "recorded",
      guest,
      version: { epoch, serial, host },
      blocksResume,
      ...(hasSoleReplica(replicas) && { hasSoleReplica: true }),
    });
  }

  *amend(
    guest: GuestId,
    find: () => Task<readonly RecordedReplicas[]>,
    isRetained: ((resource: string) => boolean) | undefined,
  ): Task {
    const ports = this.#ports;
    const first = ports.records.get(guest) === undefined ? yield* this.#describeDefined(guest) : undefined;
    const found = yield* find();
    const replicas = replicasOf(ports, guest).amended(found, isRetained);
    const [view, held] = [ports.guest(guest), ports.records.get(guest)];
    const base = held ?? first;
    if (replicas === undefined || base === undefined || this.#recorder.isStopped()) return;
    const { replicas: _before, ...rest } = { applied: true, ...base };
    const next = nextStateVersion(ports.self, view?.claim?.epoch ?? 0, held, view?.record?.version);
    const marked = { ...rest, ...next, ...(replicas.length > 0 && { replicas }) };
    // A deleted guest's record must not come back to life if the first start of the next guest of its name fails.
    const keepsOffState = held?.host === next.host || held?.extension?.off === "deleted";
    const record = keepsOffState ? marked : extended(marked, { off: undefined });
    this.#recorder.onAmending(guest);
    if (hasSoleReplica(replicas)) ports.handle({ kind: "marking-replica", guest });
    yield* this.#store(record);
    this.#announce(record, false);
    this.#logReplicas(guest, held?.replicas ?? [], replicas);
  }

  #logReplicas(guest: GuestId, before: readonly RecordedReplicas[], after: readonly RecordedReplicas[]): void {
    for (const { resource, only, stale } of after) {
      const earlier = before.find((pair) => pair.resource === resource);
      if (earlier?.only === only && earlier?.stale === stale) continue;
      const lacking =
        only === undefined ? stale && `the replica on ${stale} has failed` : `only the replica on ${only} is current`;
      const text = `${guest}: ${lacking ?? "both replicas are current again"} (${resource})`;
      this.#ports.log({ level: lacking === undefined ? "info" : "warning", code: "REPLICA", guest, text });
    }
  }

  *#describeDefined(guest: GuestId): Task<Content | undefined> {
    const inactive = yield* this.#ports.definition(guest, "inactive");
    if (inactive === undefined) return undefined;
    const { content } = yield* describe(this.#ports, guest, { inactive, active: undefined });
    return this.#identified(content, undefined);
  }
}

function placesOf(content: Content | undefined): readonly string[] {
  return content?.disks.map(({ source }) => source.place) ?? [];
}
