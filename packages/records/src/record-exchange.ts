/**
 * Replicates state records to all members except observers. The owner sends each new record, and a host that missed one
 * requests it. Witnesses store records too, without firmware state, so that a returning host can catch up from them.
 */

import { compareStateVersions, type GuestId, type HostId, type StateVersion, versionHost } from "@berth/claims";
import { descend, normalUuid, parseXml, textOf } from "@berth/domain-xml";
import { reasonOf } from "@berth/model/reason-of";
import { type RenamePorts, Renames } from "./identity/renames.ts";
import type { BasePorts } from "./ports.ts";
import { bucketOf } from "./record-digests.ts";
import type { RecordStore } from "./record-store.ts";
import { isComplete, type StateRecord, type StoredRecord } from "./state-record.ts";
import { run, sleep, type Task } from "./task.ts";

interface WantedRecord {
  readonly guest: GuestId;
  readonly held?: StateVersion;
}

/** Stands in for a state record that could not be sent, such as one above the size limit of notices. */
interface DefinitionNotice extends Pick<StateRecord, "guest" | "uuid" | "epoch" | "xml"> {
  readonly kind: "definition";
}

/** A notice without `digests` requests the receiver's digests. */
export interface DigestsNotice {
  readonly kind: "state-digests";
  readonly version: 1;
  readonly digests?: readonly number[];
}

/** Sent between hosts, so its field names are fixed. */
export type RecordNotice =
  | { readonly kind: "state-record"; readonly record: StateRecord }
  | { readonly kind: "state-want"; readonly guests: readonly WantedRecord[] }
  | DigestsNotice
  | DefinitionNotice
  | { readonly kind: "definition-want"; readonly guests: readonly GuestId[] };

export interface ExchangePorts extends Pick<BasePorts, "self" | "after" | "guest" | "log">, RenamePorts {
  readonly records: RenamePorts["records"] & Pick<RecordStore, "retryFailed" | "digests">;
  /** Whether a member, which may be this host, runs guests. */
  isHypervisor(host: HostId): boolean;
  reachablePeers(): readonly HostId[];
  /** A notice may be lost. @returns false if the peer's release does not know this kind of notice */
  send(to: HostId, notice: RecordNotice): boolean;
  /** A number from 0 up to but excluding 1. */
  random(): number;
  /** The guests that policy promises and that run on the fleet's hosts. */
  promisedGuests(): readonly GuestId[];
  isPromised(guest: GuestId): boolean;
  /** Whether policy names the guest without defining it. */
  needsDefinition(guest: GuestId): boolean;
  /** The guests that any host advertises as claimed, now or in the past. */
  claimedGuests(): readonly GuestId[];
}

/** Interval for requesting missed records. A notice can be lost with its connection and is not resent otherwise. */
export const exchangeTickMs = 30_000;
const requestMax = 500;
/** A list of this many guests is about as long as the digests that could replace it. */
const listedMax = 8;
/** Characters sent to a host between pauses: a quarter of its send queue, which drops the oldest when full. */
const batchChars = 256 * 1024;
const batchPauseMs = 100;

export class RecordExchange {
  readonly renames: Renames;
  readonly #ports: ExchangePorts;
  /** The guests to request from each peer once its digests have arrived, unless they show the same versions. */
  readonly #compared = new Map<HostId, readonly GuestId[]>();
  #promised: ReadonlySet<GuestId> = new Set();
  readonly #queued = new Map<HostId, Set<GuestId>>();

  constructor(ports: ExchangePorts) {
    this.#ports = ports;
    this.renames = new Renames(ports, (record) => this.publish(record));
  }

  publish(record: StateRecord): void {
    for (const host of this.#ports.reachablePeers()) this.#send(host, record);
  }

  request(guests: readonly GuestId[]): void {
    this.renames.follow();
    const names = this.#withFormerNames(guests);
    for (const host of this.#ports.reachablePeers()) this.#requestFrom(host, names);
  }

  /** Requests the records of newly promised guests, because this host has ignored them so far. */
  onPolicyChanged(): void {
    const [before, wanted] = [this.#promised, this.#wanted()];
    this.#promised = new Set(wanted);
    this.renames.follow();
    const added = wanted.length <= listedMax ? wanted : wanted.filter((guest) => !before.has(guest));
    const names = [...added, ...this.renames.formerNames(wanted)];
    for (const host of this.#ports.reachablePeers()) this.#catchUp(host, names);
  }

  onPeerUp(host: HostId): void {
    this.#compared.delete(host);
    this.#catchUp(host, this.#withFormerNames(this.#wanted()));
  }

  onNotice(from: HostId, notice: RecordNotice): void {
    if (notice.kind === "state-record") run(this.#receive(from, notice.record));
    else if (notice.kind === "definition") this.#receiveDefinition(from, notice);
    else if (notice.kind === "state-digests") this.#onDigests(from, notice);
    else this.#respond(from, notice.kind === "state-want" ? notice.guests : notice.guests.map((guest) => ({ guest })));
  }

  /** Requests newer records from each guest's owner, or from any peer if the owner is unreachable. */
  tick(): void {
    const ports = this.#ports;
    // Retry failed writes, or a power cut long after a full disk was cleared would lose a record that voters require.
    run(ports.records.retryFailed());
    const peers = ports.reachablePeers();
    const any = peers[Math.floor(ports.random() * peers.length)];
    const views = new Map(this.#wanted().map((guest) => [guest, ports.guest(guest)]));
    const others = [...views.keys()].filter((guest) => views.get(guest)?.owned !== true);
    const reachable = new Set(peers);
    const bySource = Map.groupBy(this.#withFormerNames(others), (name) => {
      const current = this.renames.successorOf(ports.records.get(name)) ?? name;
      const owner = (views.get(current) ?? ports.guest(current))?.claim?.owner ?? "";
      return reachable.has(owner) ? owner : any;
    });
    for (const host of this.#compared.keys()) if (!reachable.has(host)) this.#compared.delete(host);
    for (const host of peers) this.#catchUp(host, bySource.get(host) ?? []);
  }

  #withFormerNames(guests: readonly GuestId[]): readonly GuestId[] {
    return [...guests, ...this.renames.formerNames(guests)];
  }

  /** Requests those of the guests whose records may be newer on that host. */
  #catchUp(host: HostId, guests: readonly GuestId[]): void {
    const earlier = this.#compared.get(host);
    if (guests.length > listedMax && this.#ports.send(host, { kind: "state-digests", version: 1 }))
      this.#compared.set(host, earlier === undefined ? guests : [...new Set([...earlier, ...guests])]);
    else this.#requestFrom(host, guests);
  }

  #onDigests(from: HostId, { digests }: DigestsNotice): void {
    const { records } = this.#ports;
    const own = records.digests;
    if (digests === undefined) {
      this.#ports.send(from, { kind: "state-digests", version: 1, digests: own });
      return;
    }
    const mayDiffer = (guest: GuestId) => {
      const [bucket, record] = [bucketOf(guest), records.get(guest)];
      return digests[bucket] !== own[bucket] || (record !== undefined && !isComplete(record) && this.#isHypervisor);
    };
    const guests = this.#compared.get(from) ?? [];
    this.#compared.delete(from);
    // Every peer has every record, so a host that lacks many would otherwise receive each once per peer.
    const others = new Set(this.#ports.reachablePeers().filter((host) => host !== from));
    const isLeftToOwner = (guest: GuestId) => others.has(this.#ports.guest(guest)?.claim?.owner ?? "");
    const differing = guests.filter(mayDiffer);
    this.#requestFrom(
      from,
      differing.length > listedMax ? differing.filter((each) => !isLeftToOwner(each)) : differing,
    );
  }

  /** Returns the guests whose records this host should have. A witness has no policy, so it uses its peers' adverts. */
  #wanted(): readonly GuestId[] {
    return this.#isHypervisor ? this.#ports.promisedGuests() : [...new Set(this.#ports.claimedGuests())];
  }

  get #isHypervisor(): boolean {
    return this.#ports.isHypervisor(this.#ports.self);
  }

  #requestFrom(host: HostId, guests: readonly GuestId[]): void {
    const ports = this.#ports;
    for (let first = 0; first < guests.length; first += requestMax) {
      const batch = guests.slice(first, first + requestMax);
      const held = batch.map((guest) => {
        const record = ports.records.get(guest);
        // Omitting `held` requests the whole record, including firmware state that the local copy lacks.
        if (record === undefined || (!isComplete(record) && this.#isHypervisor)) return { guest };
        return { guest, held: { epoch: record.epoch, serial: record.serial, host: record.host } };
      });
      if (ports.send(host, { kind: "state-want", guests: held })) continue;
      const open = batch.filter((guest) => ports.needsDefinition(guest));
      if (open.length > 0) ports.send(host, { kind: "definition-want", guests: open });
    }
  }

  #respond(to: HostId, requested: readonly WantedRecord[]): void {
    const running = this.#queued.get(to);
    const queue = running ?? new Set<GuestId>();
    for (const { guest, held } of requested) {
      const record = this.#ports.records.get(guest);
      if (record !== undefined && (held === undefined || compareStateVersions(record, held) > 0)) queue.add(guest);
    }
    if (running !== undefined) return;
    this.#queued.set(to, queue);
    run(this.#drain(to, queue));
  }

  *#drain(to: HostId, queue: Set<GuestId>): Task {
    let chars = 0;
    // The iteration also visits guests that are added to the set meanwhile.
    for (const guest of queue) {
      queue.delete(guest);
      const record = this.#ports.records.get(guest);
      if (record === undefined || this.#isDraft(record)) continue;
      chars += JSON.stringify(this.#send(to, record)).length;
      if (chars < batchChars) continue;
      chars = 0;
      yield* sleep(this.#ports, batchPauseMs);
    }
    this.#queued.delete(to);
  }

  /**
   * Whether this host's own record is still being written. Such a record must not be sent, because after a crash this
   * host would reuse its version for other content. The recorder publishes it once it is written.
   */
  #isDraft(record: StoredRecord): boolean {
    return record.host === versionHost(this.#ports.self) && this.#ports.records.isBeingWritten(record);
  }

  /** @returns the record as it was sent */
  #send(to: HostId, stored: StateRecord & { readonly applied?: boolean }): StateRecord {
    const ports = this.#ports;
    const { applied: _, ...whole } = stored;
    const record = ports.isHypervisor(to)
      ? whole
      : { ...whole, firmware: whole.firmware.map(({ files: _, ...place }) => place) };
    const { guest, uuid, epoch, xml } = record;
    if (!ports.send(to, { kind: "state-record", record }) && ports.needsDefinition(guest))
      ports.send(to, { kind: "definition", guest, uuid, epoch, xml });
    return record;
  }

  #receiveDefinition(from: HostId, { guest, uuid, epoch, xml }: DefinitionNotice): void {
    const held = this.#ports.records.get(guest);
    const claim = this.#ports.guest(guest)?.claim;
    // Within an epoch only the owner's copy is known to be the newest.
    const isChange = held?.epoch === epoch && held.xml !== xml && claim?.owner === from && claim.epoch === epoch;
    if (!this.#ports.needsDefinition(guest) || (held !== undefined && held.epoch >= epoch && !isChange)) return;
    const serial = held?.serial ?? 0;
    const version = { epoch, serial: isChange ? serial + 1 : serial, host: from };
    run(this.#receive(from, { ...version, guest, uuid, xml, disks: [], firmware: [] }));
  }

  *#receive(from: HostId, record: StateRecord): Task {
    const ports = this.#ports;
    const { guest } = record;
    const logProblem = (text: string) => ports.log({ level: "warning", code: "DEFINITION", text, guest });
    const held = ports.records.get(guest);
    // Ignore guests that are not promised. The record is requested again if a later policy names the guest.
    const names = [guest, ...(held ? [] : ports.records.formerlyNamed(guest).map((each) => each.guest))];
    const isWanted =
      !this.#isHypervisor || names.some((name) => ports.isPromised(name)) || this.renames.mayBeRenamed(record);
    // The home may be lost before then, and an outdated record would keep a new guest of the name from starting.
    const isDeletionOfHeld = held !== undefined && record.extension?.off === "deleted";
    if (!isWanted && !isDeletionOfHeld) return;
    // Skip duplicates before parsing, because a returning host can receive a record from many peers.
    if (held !== undefined && compareStateVersions(record, held) === 0 && isComplete(held)) return;
    if (!defines(record))
      return logProblem(`${from} sent a state record of ${guest} whose definition does not match that guest`);
    // A home's own record counts as applied when a peer returns it: the home may have failed to write it.
    const isSameRun = held?.applied === true && held.host === record.host && held.epoch === record.epoch;
    const applied = isSameRun && record.host === versionHost(ports.self) && record.extension?.off !== undefined;
    try {
      if (yield* ports.records.offer({ ...record, applied })) ports.recordChanged(guest);
    } catch (error) {
      logProblem(reasonOf(error));
      ports.recordChanged(guest);
    }
  }
}

function defines({ xml, guest, uuid }: StateRecord): boolean {
  const parse = parseXml(xml);
  if (!parse.ok || parse.root.name !== "domain") return false;
  const [name, stated] = [descend(parse.root, "name"), descend(parse.root, "uuid")];
  return name !== undefined && textOf(name) === guest && stated !== undefined && normalUuid(textOf(stated)) === uuid;
}
