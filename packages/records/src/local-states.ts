/**
 * A guest that Berth has never run has no record, but it may have run on plain libvirt. Each host reports the local
 * state of such guests even before policy names them, so that no other host starts one of them blank.
 */
import type { GuestId, HostId } from "@berth/claims";
import { firmwareLocations, parseXml, writtenDisks, writtenShares } from "@berth/domain-xml";
import { type FoundDisk, fingerprintOf, isFound, isSameDisk } from "./disks.ts";
import type { BasePorts, DiskPorts, HistoryPorts, PolicyPorts } from "./ports.ts";
import { isSameValue } from "./same-value.ts";
import type { RecordedDisk } from "./state-record.ts";
import { attempt, run, sleep, type Task } from "./task.ts";
import { uuidIn } from "./written-disks.ts";

/** Sent between hosts, so its field names are fixed. */
export interface LocalState {
  readonly guest: GuestId;
  readonly uuid: string;
  /** The disks and shared directories on local storage. */
  readonly disks: readonly RecordedDisk[];
  /** A digest of the local firmware state, snapshots and checkpoints. Absent if there are none. */
  readonly digest?: string;
}

export interface LocalStatePorts
  extends Pick<BasePorts, "after" | "guest">,
    Pick<DiskPorts, "inspectDisks" | "readFirmware">,
    Pick<HistoryPorts, "readHistory">,
    Pick<PolicyPorts, "promisedUuid"> {
  hasRecord(guest: GuestId): boolean;
  /** Whether another host has claimed the guest and runs it. */
  runsElsewhere(guest: GuestId): boolean;
  /** The inactive definition. Undefined if there is none, or if the guest writes no data. */
  definitionOf(guest: GuestId): Task<string | undefined>;
  digest(text: string): string;
  publish(states: readonly LocalState[]): void;
  onChanged(guests: readonly GuestId[]): void;
}

const batchMs = 50;
const guestsPerTick = 4;

export class LocalStates {
  readonly #ports: LocalStatePorts;
  readonly #own = new Map<GuestId, LocalState>();
  readonly #peers = new Map<HostId, ReadonlyMap<GuestId, LocalState>>();
  readonly #due = new Set<GuestId>();
  #defined: ReadonlyMap<GuestId, unknown> = new Map();
  #isWorking = false;
  #waited = 0;

  constructor(ports: LocalStatePorts) {
    this.#ports = ports;
  }

  /** Schedules a read of domains that may have changed. Skips those left by a failed start under Berth. */
  request(guests: Iterable<GuestId>): void {
    const ports = this.#ports;
    for (const guest of guests)
      if (!ports.hasRecord(guest) && (this.#own.has(guest) || !ports.guest(guest)?.claim?.epoch)) this.#due.add(guest);
    if (this.#due.size > 0 && !this.#isWorking) run(this.#work());
  }

  onPolled(defined: ReadonlyMap<GuestId, unknown>): void {
    const before = this.#defined;
    this.#defined = defined;
    this.request([...defined.keys()].filter((guest) => !before.has(guest)));
  }

  /** Withdraws the reports of guests that now have a record, or run elsewhere on a release that keeps no records. */
  tick(): void {
    const ports = this.#ports;
    const superseded = [...this.#own.keys()].filter((guest) => ports.hasRecord(guest) || ports.runsElsewhere(guest));
    // A long report batches its withdrawals over several ticks, because each change sends all of it to every peer.
    this.#waited = superseded.length === 0 ? 0 : this.#waited + 1;
    if (this.#waited * guestsPerTick >= this.#own.size - superseded.length) {
      this.#waited = 0;
      this.#update(superseded.map((guest) => [guest, undefined]));
    }
    this.request([]);
  }

  onReport(from: HostId, states: readonly LocalState[]): void {
    const before = this.#peers.get(from) ?? new Map<GuestId, LocalState>();
    const after = new Map(states.map((state) => [state.guest, state]));
    this.#peers.set(from, after);
    const guests = [...new Set([...before.keys(), ...after.keys()])];
    this.#ports.onChanged(guests.filter((guest) => !isSameValue(before.get(guest), after.get(guest))));
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    for (const host of this.#peers.keys()) if (!members.has(host)) this.onReport(host, []);
  }

  /** Returns why guests without a record must not start here. All their disks are inspected together. */
  *obstacles(guests: readonly GuestId[]): Task<ReadonlyMap<GuestId, string>> {
    const ports = this.#ports;
    const asked = new Set(guests);
    const reports = [...this.#peers].flatMap(([host, states]) =>
      [...states.values()]
        .filter(({ guest, uuid }) => asked.has(guest) && uuid === (ports.promisedUuid(guest) ?? uuid))
        .map((state) => ({ host, ...state })),
    );
    const all = reports.flatMap(({ disks }) => disks);
    const found = all.length === 0 ? [] : yield* ports.inspectDisks(all.map(({ source }) => source));
    const foreign = new Set(all.filter((each, index) => !isSameDisk(each, found[index] as FoundDisk)));
    const obstacles = new Map<GuestId, string>();
    for (const { host, guest, disks, digest } of reports) {
      const [disk, own] = [disks.find((each) => foreign.has(each)), this.#own.get(guest)];
      if (obstacles.has(guest) || (disk === undefined && (digest === undefined || digest === own?.digest))) continue;
      const kind = disk?.source.type === "dir" ? "shared directory" : "disk";
      const what =
        disk === undefined ? "its UEFI variables, TPM state or snapshots" : `its ${kind} ${disk.source.place}`;
      const held = own === undefined ? what : `another version of ${what}; undefine it where it is outdated`;
      obstacles.set(guest, `Berth has not run it yet, and ${host} has ${held}`);
    }
    return obstacles;
  }

  *#work(): Task {
    this.#isWorking = true;
    yield* sleep(this.#ports, batchMs);
    const found: [GuestId, LocalState | undefined][] = [];
    const failed: GuestId[] = [];
    for (const guest of this.#due) {
      this.#due.delete(guest);
      const outcome = yield* attempt(this.#read(guest));
      if (outcome.ok) found.push([guest, outcome.value]);
      else failed.push(guest);
    }
    for (const guest of failed) this.#due.add(guest);
    this.#isWorking = false;
    this.#update(found);
  }

  #update(found: readonly (readonly [GuestId, LocalState | undefined])[]): void {
    const changed = [...new Map(found)].filter(([guest, state]) => !isSameValue(state, this.#own.get(guest)));
    if (changed.length === 0) return;
    for (const [guest, state] of changed) {
      if (state === undefined) this.#own.delete(guest);
      else this.#own.set(guest, state);
    }
    this.#ports.publish([...this.#own.values()]);
    this.#ports.onChanged(changed.map(([guest]) => guest));
  }

  *#read(guest: GuestId): Task<LocalState | undefined> {
    const ports = this.#ports;
    const xml = ports.hasRecord(guest) ? undefined : yield* ports.definitionOf(guest);
    const parse = xml === undefined ? undefined : parseXml(xml);
    if (xml === undefined || parse?.ok !== true) return undefined;
    const written = [...writtenDisks(parse.root), ...writtenShares(parse.root)];
    const inspected = yield* ports.inspectDisks(written.map(({ source }) => source));
    const disks = written.flatMap((disk, index) => {
      const here = inspected[index] as FoundDisk;
      return isFound(here) && !here.shared && here.ids.length > 0 ? [{ ...disk, ...fingerprintOf(here) }] : [];
    });
    const firmware = (yield* ports.readFirmware(firmwareLocations(parse.root))).filter(({ shared }) => !shared);
    const history = (yield* ports.readHistory(guest))?.packed;
    const contents = [...firmware.map(({ files, ids }) => files ?? ids), ...(history ? [history] : [])];
    if (disks.length + contents.length === 0) return undefined;
    return {
      guest,
      uuid: uuidIn(xml),
      disks,
      ...(contents.length > 0 && { digest: ports.digest(JSON.stringify(contents)) }),
    };
  }
}
