/** Records are stored by name. A guest that policy promises under another name, or again, gets a copy of its record. */

import {
  compareStateVersions,
  formerNameIn,
  type GuestId,
  isRecordCurrent,
  nextStateVersion,
  type StateVersion,
  versionHost,
} from "@berth/claims";
import { withDomainName } from "@berth/domain-xml";
import { contentOnly } from "../firmware-digest.ts";
import type { BasePorts } from "../ports.ts";
import { extended, rememberedMax } from "../record-extension.ts";
import type { RecordStore } from "../record-store.ts";
import { idOf, type StateRecord, type StoredRecord } from "../state-record.ts";
import { attempt, run, type Task } from "../task.ts";
import { displacedBy, wasUsed } from "./displaced-guests.ts";
import { guestsNamed, type KnownGuest } from "./known-guests.ts";
import { withOwnVariables } from "./own-variables.ts";
import { type MeaningPorts, meaningOf, meantRecord } from "./promise-meaning.ts";
import { hasRequiredRecord } from "./required-record.ts";

export interface RenamePorts extends Pick<BasePorts, "self" | "guest">, MeaningPorts {
  readonly records: MeaningPorts["records"] & Pick<RecordStore, "offer" | "isBeingWritten" | "withFirmwareAt">;
  recordChanged(guest: GuestId): void;
}

export class Renames {
  readonly #ports: RenamePorts;
  readonly #publish: (record: StateRecord) => void;

  constructor(ports: RenamePorts, publish: (record: StateRecord) => void) {
    this.#ports = ports;
    this.#publish = publish;
  }

  /** The name under which policy now promises the record's guest, if it is another one. */
  successorOf(record: StateRecord | undefined): GuestId | undefined {
    if (record === undefined) return undefined;
    return this.#otherNames(record).find((name) => {
      const meaning = meaningOf(this.#ports, name);
      return meaning.is === "known" && meaning.guest.id === idOf(record);
    });
  }

  /** Whether policy may promise the guest of a record under another name, although this host does not have it yet. */
  mayBeRenamed(record: StateRecord): boolean {
    return this.#otherNames(record).length > 0;
  }

  /** Whether the name's record is an outdated copy, because its guest has or is about to get another name. */
  hasMoved(name: GuestId): boolean {
    const ports = this.#ports;
    const record = ports.records.get(name);
    if (record === undefined || this.successorOf(record) !== undefined) return record !== undefined;
    if (ports.records.formerlyNamed(name).length === 0) return false;
    const isPromised = ports.wantedState(name) !== "removed" && meantRecord(ports, name) !== undefined;
    return !isPromised && guestsNamed(ports, name)[0]?.name !== name;
  }

  /** The former names of these guests, under which a peer may have a newer record, or one that tells of earlier guests. */
  formerNames(guests: readonly GuestId[]): readonly GuestId[] {
    const { records } = this.#ports;
    const wanted = new Set(guests);
    const isFormer = (record: StateRecord | undefined) =>
      wanted.has(this.successorOf(record) ?? "") ||
      (record?.extension?.displaced !== undefined && this.#otherNames(record).some((name) => wanted.has(name)));
    const lacking = guests.flatMap((guest) => records.get(guest)?.extension?.formerNames ?? []);
    return [
      ...records.guests.filter((name) => isFormer(records.get(name))),
      ...lacking.filter((name) => !records.get(name)),
    ];
  }

  /** Makes the copies that these names' records call for. */
  follow(names: readonly GuestId[] = this.#ports.records.guests): void {
    const { records } = this.#ports;
    const concerned = names.flatMap((name) => {
      const record = records.get(name);
      const { off, displaced } = record?.extension ?? {};
      return record === undefined ? [] : [...this.#otherNames(record), ...((off ?? displaced) ? [name] : [])];
    });
    // All copies are made first, because one guest may take the name that another has just left.
    // The store retries a failed write, and the copy can be made again after a crash.
    for (const copy of [...new Set(concerned)].flatMap((name) => this.#copyFor(name) ?? []))
      run(attempt(this.#store(copy)));
  }

  /** Gives the name to the guest that it means. The owner calls this before a start, once it has the name's last record. */
  *takeName(name: GuestId): Task {
    const ports = this.#ports;
    const [meant, held] = [this.#meant(name), ports.records.get(name)];
    const epoch = ports.guest(name)?.claim?.epoch ?? 0;
    if (meant?.record === undefined || held === undefined || idOf(held) === meant.id) return;
    if (meant.state !== "displaced" && !this.#hasEnded(meant, name)) return;
    yield* attempt(this.#store(this.#raised(meant, held, epoch), true));
  }

  /** Raises the guest's record above a version of its former name that its register names. The owner calls this. */
  *outrank(name: GuestId, required: StateVersion | undefined): Task {
    const ports = this.#ports;
    const held = meantRecord(ports, name);
    if (held === undefined || isRecordCurrent(held, required) || !hasRequiredRecord(ports, name, required)) return;
    const version = { ...nextStateVersion(held.host, 0, held, required), host: held.host };
    yield* attempt(this.#store({ ...held, ...version }, true));
  }

  #otherNames({ guest, uuid, extension }: StateRecord): readonly GuestId[] {
    const ports = this.#ports;
    const uuids = [uuid, ...(extension?.displaced?.map((each) => each.uuid) ?? [])];
    return [...uuids.flatMap((each) => ports.guestsWithUuid(each)), ...(extension?.formerNames ?? [])].filter(
      (name) => name !== guest && (ports.wantedState(name) ?? "removed") !== "removed",
    );
  }

  /** Returns the guest that the name is promised for, unless a later guest has used its files. */
  #meant(name: GuestId): KnownGuest | undefined {
    const ports = this.#ports;
    const meaning = (ports.wantedState(name) ?? "removed") === "removed" ? undefined : meaningOf(ports, name);
    if (meaning?.is !== "known") return undefined;
    return meaning.guest.summary && wasUsed(meaning.guest.summary) ? undefined : meaning.guest;
  }

  #copyFor(name: GuestId): StoredRecord | undefined {
    const ports = this.#ports;
    const [meant, held] = [this.#meant(name), ports.records.get(name)];
    if (meant?.record === undefined) return undefined;
    const former = meant.record;
    const isOwn = former.host === versionHost(ports.self);
    if (isOwn && ports.records.isBeingWritten(former)) return undefined;
    if (held === undefined || idOf(held) === meant.id) {
      if (!this.#isNewer(meant, name)) return undefined;
      return extended(this.#renamed(meant, name), { displaced: held?.extension?.displaced });
    }
    // Another guest has had the name. Before a start, only the home may outrank that guest's record, once both are off.
    const view = ports.guest(name);
    const isFree = held.extension === undefined || held.extension.off !== undefined;
    const isCurrent = isRecordCurrent(held, view?.requiredRecord) && typeof view?.claim?.owner !== "string";
    const isOff = meant.state === "displaced" || former.extension?.off !== undefined;
    return isOwn && isFree && isCurrent && isOff ? this.#raised(meant, held, 0) : undefined;
  }

  /** Whether the guest's last run under its former name is over, and this host has the record of that run. */
  #hasEnded(guest: KnownGuest, name: GuestId): boolean {
    const view = this.#ports.guest(guest.name);
    // A crash leaves a claim that nobody releases once its name is dropped. The new claim has taken the UUID from it.
    const isTakenOver = formerNameIn(this.#ports.guest(name)?.record?.version)?.matches(guest.name) === true;
    return (isTakenOver || typeof view?.claim?.owner !== "string") && isRecordCurrent(guest, view?.requiredRecord);
  }

  /** The copy keeps the host of the original, because that host has the guest's local disks. */
  #raised(meant: KnownGuest, held: StoredRecord, epoch: number): StoredRecord {
    const former = this.#renamed(meant, held.guest);
    const formerUuids = [held.uuid, ...(held.extension?.formerUuids ?? [])].filter((uuid) => uuid !== former.uuid);
    const version = { ...nextStateVersion(former.host, epoch, held, former), host: former.host };
    return extended(
      { ...former, ...version },
      { formerUuids: formerUuids.slice(0, rememberedMax), displaced: displacedBy(former, held, former.host) },
    );
  }

  #renamed({ record, state, id }: KnownGuest, name: GuestId): StoredRecord {
    const { self, records } = this.#ports;
    const last = record as StoredRecord;
    if (state !== "displaced")
      return renamed({ ...last, applied: last.applied && last.host === versionHost(self) }, name);
    const former = withOwnVariables(records, last, name);
    // A later guest may have written to the very files, so local firmware state is installed from the record.
    const firmware = former.firmware.map((each) => (each.shared ? each : contentOnly(each)));
    const returned = extended({ ...former, firmware, applied: false }, { id, off: "wanted", isReturning: true });
    return former.guest === name ? returned : extended(renamed(returned, name), { renamedFrom: undefined });
  }

  /** Whether the guest's record supersedes the name's. Versions do not suffice: earlier releases reset them on rename. */
  #isNewer({ record, state }: KnownGuest, name: GuestId): boolean {
    const ports = this.#ports;
    const [former, held, view] = [record as StoredRecord, ports.records.get(name), ports.guest(name)];
    if (held !== undefined && compareStateVersions(former, held) <= 0) return false;
    const required = view?.record?.version ?? view?.requiredRecord;
    const isRequired =
      formerNameIn(required)?.matches(former.guest) ??
      (required?.epoch === former.epoch && required.host === former.host);
    if (isRequired && !isRecordCurrent(held, required)) return true;
    if (former.extension === undefined || (state !== "displaced" && !this.#hasLeftName(former))) return false;
    const isRelated =
      held?.extension?.formerNames?.includes(former.guest) || former.extension.formerNames?.includes(name);
    return held === undefined || isRelated === true;
  }

  #hasLeftName({ guest, uuid }: StateRecord): boolean {
    return this.#ports.wantedState(guest) === "removed" || (this.#ports.promisedUuid(guest) ?? uuid) !== uuid;
  }

  *#store(record: StoredRecord, isOwner = false): Task {
    const ports = this.#ports;
    try {
      yield* ports.records.offer(record);
    } finally {
      if (isOwner || record.host === versionHost(ports.self)) this.#publish(record);
      ports.recordChanged(record.guest);
    }
  }
}

function renamed(former: StoredRecord, guest: GuestId): StoredRecord {
  const { xml, policy, extension } = former;
  const applied = policy?.applied !== undefined && { applied: withDomainName(policy.applied, guest) };
  const inForce = policy && { policy: { stated: withDomainName(policy.stated, guest), ...applied } };
  const formerNames = [...(extension?.formerNames ?? []), former.guest].filter((name) => name !== guest);
  return extended(
    { ...former, guest, xml: withDomainName(xml, guest), ...inForce },
    { renamedFrom: former.guest, formerNames: formerNames.slice(-rememberedMax), displaced: undefined },
  );
}
