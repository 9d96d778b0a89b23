/** Asks the fleet what its state records say about a volume, because this host's own copy may be behind. */

import { compareStateVersions, type GuestId, type HostId, isRecordCurrent, type StateVersion } from "@berth/claims";
import { volumeNameIn } from "@berth/domain-xml";
import type { VolumeEvidence, VolumeRecord } from "@berth/records/jobs/storage/replica-repair";
import type { StateRecord } from "@berth/records/state-record";
import { chainOf } from "@berth/records/written-disks";
import type { HostContext, Membership } from "../core/host-context.ts";
import type { Caller } from "../core/rpc.ts";
import type { StateRecordStore } from "../storage/records/state-record-store.ts";
import type { poolCalls } from "./pool-calls.ts";

export interface VolumeRecordDependencies extends Pick<HostContext, "home" | "ownership" | "network"> {
  readonly membership: Pick<Membership, "members">;
  readonly records: Pick<StateRecordStore, "get" | "guests">;
  readonly rpc: Caller<typeof poolCalls>;
}

export function hasVolume({ disks }: Pick<StateRecord, "disks">, name: string): boolean {
  return disks.some((disk) => chainOf(disk).some((place) => volumeNameIn(place) === name));
}

export class VolumeRecords {
  readonly #deps: VolumeRecordDependencies;

  constructor(deps: VolumeRecordDependencies) {
    this.#deps = deps;
    deps.rpc.register({ findRecord: (_from, request) => ({ record: this.#find(request) }) });
  }

  /** @param isGuestsHost whether this host runs a guest or is its home, and so has its newest record */
  async evidence(volume: string, isGuestsHost: (guest: GuestId) => boolean): Promise<VolumeEvidence> {
    const { ownership } = this.#deps;
    const answers = await this.#ask({ volume });
    const record = newest([...answers.values()]);
    const required = record && ownership.guest(record.guest)?.requiredRecord;
    const isLatest =
      (this.#isMajority(answers.keys()) || (record !== undefined && isGuestsHost(record.guest))) &&
      isRecordCurrent(record, required);
    return { record, isLatest, config: ownership.standing().config };
  }

  /** Whether a majority of the voters, and every other host that responds, has this version of the guest's record. */
  async hasSpread(guest: GuestId, version: StateVersion): Promise<boolean> {
    const answers = await this.#ask({ guest });
    const having = [...answers].filter(([, record]) => isRecordCurrent(record, version));
    // A witness that lacks the record starts no guest.
    const isBehind = ([host, record]: [HostId, VolumeRecord | undefined]) =>
      !isRecordCurrent(record, version) &&
      this.#deps.membership.members.members.some((each) => each.hostId === host && each.hypervisor);
    return this.#isMajority(having.map(([host]) => host)) && ![...answers].some(isBehind);
  }

  /** Returns the epoch of the guest's last recorded run. Undefined unless a majority of the voters responds. */
  async lastEpoch(guest: GuestId): Promise<number | undefined> {
    const answers = await this.#ask({ guest });
    return this.#isMajority(answers.keys()) ? (newest([...answers.values()])?.epoch ?? 0) : undefined;
  }

  #peers() {
    return this.#deps.network
      .liveness()
      .flatMap(({ member, state }) => (state === "up" && member.role !== "observer" ? member : []));
  }

  async #ask(request: { readonly guest?: string; readonly volume?: string }) {
    const { home, rpc } = this.#deps;
    const answers = new Map<HostId, VolumeRecord | undefined>();
    const ask = async (host: HostId) => answers.set(host, (await rpc.call(host, "findRecord", request)).record);
    await Promise.allSettled([...new Set([home.self, ...this.#peers().map(({ hostId }) => hostId)])].map(ask));
    return answers;
  }

  #isMajority(hosts: Iterable<HostId>): boolean {
    const [{ voters }, answered] = [this.#deps.ownership.standing().config, new Set(hosts)];
    return 2 * voters.filter(({ host }) => answered.has(host)).length > voters.length;
  }

  #find({ guest, volume = "" }: { readonly guest?: string | undefined; readonly volume?: string | undefined }) {
    const { records } = this.#deps;
    const found = (guest === undefined ? records.guests : [guest]).flatMap((name): VolumeRecord[] => {
      const record = records.get(name);
      const pair = record?.replicas?.find(({ resource }) => resource === volume);
      if (record === undefined || !(guest !== undefined || pair !== undefined || hasVolume(record, volume))) return [];
      return [{ guest: name, epoch: record.epoch, serial: record.serial, host: record.host, pair }];
    });
    return newest(found);
  }
}

/** The versions of two guests cannot be compared. If both name the volume, neither proves that a replica is current. */
function newest(records: readonly (VolumeRecord | undefined)[]): VolumeRecord | undefined {
  const known = records.filter((each) => each !== undefined);
  const [first] = known.toSorted((a, b) => compareStateVersions(b, a));
  if (first === undefined || known.every(({ guest }) => guest === first.guest)) return first;
  return { ...first, pair: { resource: "", config: 0, ...first.pair, isUnverified: true } };
}
