/** Checks that guests which take turns under a name are not taken for each other. `DataOracle` judges their data. */
import { decodeRegister, formerNameIn, isRecordCurrent, type StateVersion } from "@berth/claims";
import { idOf, type StoredRecord } from "@berth/records/state-record";
import type { GuestData } from "../data/guest-data.ts";
import { nvramOf } from "../data/host-files.ts";
import type { ModeledGuests } from "../data/modeled-guests.ts";
import type { GuestProcess } from "../host/guest-process.ts";
import type { Machine } from "../host/machine.ts";
import { uuidOf } from "../world/guest-uuid.ts";
import type { ClaimOracle } from "./claims.ts";
import type { DataOracle } from "./data.ts";
import type { OutageOracle } from "./outages.ts";
import type { ViolationCode } from "./violation.ts";

interface Dependencies {
  readonly machines: readonly Machine[];
  readonly oracle: {
    readonly claims: ClaimOracle;
    readonly outages: OutageOracle;
    readonly data: ReadonlyMap<string, DataOracle>;
    dataOn(machine: Machine, name: string): DataOracle | undefined;
    report(code: ViolationCode, text: string): void;
  };
}

export class SuccessionOracle {
  readonly #deps: Dependencies;
  readonly #guests: ModeledGuests;
  /** The id with which each guest last booted. */
  readonly #ids = new Map<GuestData, string>();
  /** The name and version of every record so far. */
  readonly #offered = new Set<string>();
  /** Each guest's newest record, even if no host has it any more. */
  readonly #newest = new Map<GuestData, StoredRecord>();
  /** The names whose promised guest has not run since it got the name. */
  readonly #unsettled = new Set<string>();

  constructor(deps: Dependencies, guests: ModeledGuests) {
    this.#deps = deps;
    this.#guests = guests;
  }

  assigned(name: string): void {
    this.#unsettled.add(name);
  }

  isUnsettled(name: string): boolean {
    return this.#unsettled.has(name);
  }

  offered(machine: Machine, record: StoredRecord): void {
    const data = this.#guests.withUuid(record.uuid);
    if (data === undefined || !this.#guests.isReused(record.guest)) return;
    const foreign = [
      ...record.disks.flatMap(({ source: { place } }) => (this.#guests.withImage(place) === data ? [] : place)),
      ...record.firmware.flatMap(({ path }) => (path === nvramOf(data) ? [] : path)),
      ...(idOf(record).startsWith(record.uuid) ? [] : [`the id ${idOf(record)}`]),
    ];
    if (!isRecordCurrent(this.#newest.get(data), record)) this.#newest.set(data, record);
    this.#offered.add(`${record.guest} ${record.epoch}.${record.serial}`);
    // An owner that has lost its running guest's record, and gets it from no peer, cannot know the id.
    const isLost = machine.agent?.records?.machines.records.get(record.guest)?.uuid !== record.uuid && record.applied;
    if (isLost && machine.hypervisor.processes.get(record.guest)?.executions) this.#ids.delete(data);
    if (foreign.length > 0) this.#report(`${machine.name} has a record of ${data.name} with ${foreign.join(", ")}`);
  }

  began(machine: Machine, process: GuestProcess, claimedMs: number): void {
    const { guest: name, executions, restoredFrom } = process;
    const { oracle } = this.#deps;
    const data = this.#guests.on(machine.node, name);
    if (data === undefined || !this.#guests.isReused(name)) return;
    if (oracle.data.get(name)?.data === data) this.#unsettled.delete(name);
    if (executions > 1 || restoredFrom !== undefined) return;
    const promises = oracle.outages.host(machine).instructions.promises(name, claimedMs);
    if (!promises.some(({ uuid }) => uuid === uuidOf(data.name)))
      this.#report(`${data.name} executes on ${machine.name} as ${name}, which is promised for another guest`);
    const record = machine.agent?.records?.machines.startCheck.recordOf(name);
    if (record?.uuid !== uuidOf(data.name)) return;
    const before = this.#ids.get(data) ?? idOf(record);
    // An id counts only once a majority has the version of its record, and is lost with that record.
    const { isInWindow = true, records = [] } = oracle.dataOn(machine, name) ?? {};
    if (before !== idOf(record) && !isInWindow && records.some((each) => idOf(each) === before))
      this.#report(`${data.name} has had the id ${before}, and executes on ${machine.name} as ${idOf(record)}`);
    this.#ids.set(data, idOf(record));
  }

  /** A guest that has just got its name may need the record of any host, so only a complete fleet must start it. */
  canStartOn(name: string, machine: Machine, peers: readonly Machine[]): boolean {
    const { machines, oracle } = this.#deps;
    const isComplete = machines.every(
      (each) => !each.member || (peers.includes(each) && !each.isPolicyBroken && each.wipedAtMs < 0),
    );
    const data = oracle.data.get(name);
    if (!isComplete || oracle.claims.wasReset || data?.isInWindow !== false || !data.hasDataOn(machine)) return false;
    if (this.#guests.reusedNames.some((each) => this.#requiresLostRecord(each))) return false;
    // Hosts do not exchange the records that they have set aside, and a failed write can lose one.
    const last = this.#newest.get(data.data);
    const hasLast = ({ agent }: Machine) => {
      const store = agent?.records?.machines.records;
      const held = [...(store?.displaced ?? []), ...(store?.withUuid(last?.uuid ?? "") ?? [])];
      return held.some((each) => each.uuid === last?.uuid && isRecordCurrent(each, last));
    };
    return (
      last === undefined || machines.some((each) => (each === machine || each.identity === last.host) && hasLast(each))
    );
  }

  /** Only an operator may remove a domain that no record tells of, as a guest's failed first start leaves one. */
  hasUnknownDomain(name: string, machine: Machine): boolean {
    const { oracle } = this.#deps;
    const data = this.#guests.isReused(name) ? oracle.data.get(name)?.data : undefined;
    return (data === undefined ? [] : this.#guests.conflicts(machine.node, name, data)).some((other) => {
      const defined = oracle.dataOn(machine, other);
      return defined?.lastWrite === undefined || !defined.records.some(({ guest }) => guest === other);
    });
  }

  /** A record that could not be written is lost with the agents that had it in memory. */
  #requiresLostRecord(register: string): boolean {
    const { machines, oracle } = this.#deps;
    const claim = oracle.claims.owner(register);
    const version = claim && decodeRegister(register, claim.value).run.version;
    const former = formerNameIn(version);
    const isLost = (name: string, required: StateVersion | undefined) =>
      this.#offered.has(`${name} ${required?.epoch}.${required?.serial}`) &&
      !machines.some(({ agent }) => isRecordCurrent(agent?.records?.machines.records.get(name), required));
    return isLost(register, version) || (former !== undefined && isLost(former.name, former.version));
  }

  #report(text: string): void {
    this.#deps.oracle.report("WRONG_GUEST", text);
  }
}
