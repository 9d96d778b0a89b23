/** Records are stored by name, but a guest's state belongs to its UUID. A renamed guest gets a copy of its record. */
import { compareStateVersions, type GuestId, isRecordCurrent, nextStateVersion, versionHost } from "@berth/claims";
import { withDomainName } from "@berth/domain-xml";
import { displacedBy } from "./displaced-guests.ts";
import type { BasePorts, PolicyPorts } from "./ports.ts";
import { extended, rememberedMax } from "./record-extension.ts";
import type { RecordStore } from "./record-store.ts";
import type { StateRecord, StoredRecord } from "./state-record.ts";
import { run } from "./task.ts";

export interface RenamePorts extends Pick<BasePorts, "self" | "guest">, PolicyPorts {
  readonly records: Pick<RecordStore, "get" | "offer" | "guests" | "isBeingWritten">;
  /** The promised guests that have this UUID in policy or, if policy states none, on this host's hypervisor. */
  guestsWithUuid(uuid: string): readonly GuestId[];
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
    const ports = this.#ports;
    if (record === undefined || !(this.#hasLeftName(record) || ports.wantedState(record.guest) === "down"))
      return undefined;
    return ports
      .guestsWithUuid(record.uuid)
      .find((guest) => guest !== record.guest && ports.wantedState(guest) !== "removed");
  }

  /** The former names of these guests, under which a peer may have a newer record. */
  formerNames(guests: readonly GuestId[]): readonly GuestId[] {
    const { records } = this.#ports;
    const wanted = new Set(guests);
    return records.guests.filter((name) => wanted.has(this.successorOf(records.get(name)) ?? ""));
  }

  follow(names: readonly GuestId[] = this.#ports.records.guests): void {
    const ports = this.#ports;
    // All copies are made first, because one guest may take the name that another has just left.
    // The store retries a failed write, and the copy can be made again after a crash.
    for (const record of names.flatMap((name) => this.#copyOf(ports.records.get(name)) ?? []))
      run(ports.records.offer(record), () => {
        if (record.host === versionHost(ports.self)) this.#publish(record);
        ports.recordChanged(record.guest);
      });
  }

  #copyOf(former: StoredRecord | undefined): StoredRecord | undefined {
    const ports = this.#ports;
    const guest = this.successorOf(former);
    if (former === undefined || guest === undefined) return undefined;
    const isOwn = former.host === versionHost(ports.self);
    if (isOwn && ports.records.isBeingWritten(former)) return undefined;
    const copy = () => renamed({ ...former, applied: former.applied && isOwn }, guest);
    const held = ports.records.get(guest);
    if (held === undefined || held.uuid === former.uuid) return this.#isNewer(former, guest) ? copy() : undefined;
    // Another guest has had the name. Only the home may raise the version above that guest's, once both are off.
    const areOff =
      former.extension?.off !== undefined && (held.extension === undefined || held.extension.off !== undefined);
    if (!isOwn || !areOff || !this.#hasLeftName(former)) return undefined;
    return extended(
      { ...copy(), ...nextStateVersion(ports.self, 0, held, former) },
      { formerUuids: [held.uuid], displaced: displacedBy(former, held) },
    );
  }

  #hasLeftName({ guest, uuid }: StateRecord): boolean {
    return this.#ports.wantedState(guest) === "removed" || (this.#ports.promisedUuid(guest) ?? uuid) !== uuid;
  }

  /** Whether `former` supersedes the guest's record. Versions do not suffice: earlier releases reset them on rename. */
  #isNewer(former: StoredRecord, guest: GuestId): boolean {
    const ports = this.#ports;
    const [held, view] = [ports.records.get(guest), ports.guest(guest)];
    if (held !== undefined && compareStateVersions(former, held) <= 0) return false;
    const required = view?.record?.version ?? view?.requiredRecord;
    if (required?.epoch === former.epoch && required.host === former.host && !isRecordCurrent(held, required))
      return true;
    if (former.extension === undefined || !this.#hasLeftName(former)) return false;
    const isRelated =
      held?.extension?.formerNames?.includes(former.guest) || former.extension.formerNames?.includes(guest);
    return held === undefined || isRelated === true;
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
