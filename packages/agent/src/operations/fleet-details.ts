import { type GuestId, type HostId, versionHost } from "@berth/claims";
import { disksByTarget, leftDisks, leftDisksNote, parseXml, volumeNameIn } from "@berth/domain-xml";
import { settledDisks } from "@berth/planner";
import type { StartCheck } from "@berth/records/start/start-check";
import { chainOf } from "@berth/records/written-disks";
import { reasonOf } from "@berth/runtime/agent-error";
import { settledWithin } from "@berth/runtime/process/settled-within";
import type { Caller } from "../core/rpc.ts";
import type { GuestDetails, guestCalls } from "../guests/guest-calls.ts";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import { itemsOf, knownGuests } from "../status/views/fleet-guests.ts";
import { reachabilityByHost } from "../status/views/reachability.ts";
import type { StateRecordStore } from "../storage/records/state-record-store.ts";

interface DetailsDependencies {
  readonly rpc: Caller<typeof guestCalls>;
  readonly records: Pick<StateRecordStore, "get" | "guests">;
  readonly startCheck: Pick<StartCheck, "recordOf">;
}

/** `host` runs the guest, ran it last, or has it before its first run. `unknown` says why there are no details. */
export type DetailsItem = (
  | GuestDetails
  | { readonly name: GuestId; readonly host: HostId | null; readonly unknown: string }
) & {
  /** The source of each disk that a restore or a move to a pool has created, and that no policy changes, by its target. */
  readonly settled_disks?: Readonly<Record<string, string>>;
  /** The sources that such a restore or move has left under a target that is now free. No policy attaches them there. */
  readonly left_disks?: readonly Readonly<Record<"target" | "source", string>>[];
};

interface Entry {
  readonly host: HostId | null;
  readonly askedMs: number;
  readonly answered: Promise<void>;
  item: DetailsItem;
  isPending: boolean;
}

export interface Patience {
  /** Details that were requested at most this long ago are reused. */
  readonly maxAgeMs: number;
  /** With 0, waits only if a guest's host has yet to be found. */
  readonly waitMs: number;
  /** The hosts also ask the guest agents for their addresses. */
  readonly readsAddresses?: boolean;
}

const hasNotRun = "it has not run on any host";
const guestsPerCall = 100;
const searchMs = 10_000;
/** An earlier answer stands in for a late one for this long. */
const keptMs = 15_000;

/** The items of all guests would cost a check of each guest against each host. */
function copiesOf(guest: GuestId, snapshot: AgentSnapshot) {
  const known = knownGuests(snapshot).get(guest);
  return known === undefined ? [] : itemsOf(known, snapshot, reachabilityByHost(snapshot));
}

function isDown(guest: GuestId, snapshot: AgentSnapshot): boolean {
  return copiesOf(guest, snapshot)[0]?.promised === "down";
}

/**
 * Prefers a host that defines the guest to those that only have its disks, and among those one of its class. A guest
 * that has never run can start only on the host that takes its first snapshot.
 */
function bestAnswer(found: readonly GuestDetails[]): GuestDetails | undefined {
  return found.find(({ defined }) => defined !== false) ?? found.find(({ in_class }) => in_class !== false) ?? found[0];
}

/** Fetches the details of guests from their hosts on demand, so that gossip does not have to carry them. */
export class FleetDetails {
  readonly #deps: DetailsDependencies;
  readonly #entries = new Map<GuestId, Entry>();

  constructor(deps: DetailsDependencies) {
    this.#deps = deps;
  }

  /** Never rejects. */
  async of(
    guests: readonly GuestId[],
    snapshot: AgentSnapshot,
    { maxAgeMs, waitMs, readsAddresses = false }: Patience,
  ): Promise<readonly DetailsItem[]> {
    const nowMs = performance.now();
    for (const [guest, { askedMs }] of this.#entries) if (nowMs - askedMs > keptMs) this.#entries.delete(guest);
    const unasked: DetailsItem[] = [];
    const asked: Entry[] = [];
    const isReachable = (host: HostId) => reachabilityByHost(snapshot).get(host)?.isReachable === true;
    const hypervisors = snapshot.members.members.flatMap(({ hostId, hypervisor, role }) =>
      hypervisor && role !== "observer" ? hostId : [],
    );
    for (const [host, all] of Map.groupBy(guests, (guest) => this.#hostOf(guest, snapshot))) {
      const { names = [], others = [] } = Object.groupBy(all, (name) =>
        (host === null ? isDown(name, snapshot) : isReachable(host)) ? "names" : "others",
      );
      const unknown = host === null ? hasNotRun : `${host} is unreachable`;
      unasked.push(...others.map((name) => ({ name, host, unknown })));
      const due = names.filter((name) => {
        const entry = this.#entries.get(name);
        return entry?.host !== host || (!entry.isPending && nowMs - entry.askedMs >= maxAgeMs);
      });
      const candidates = host === null ? hypervisors.filter(isReachable).sort() : [host];
      while (due.length > 0) this.#ask(host, candidates, due.splice(0, guestsPerCall), readsAddresses);
      asked.push(...names.flatMap((name) => this.#entries.get(name) ?? []));
    }
    const isSearch = waitMs === 0 && asked.some(({ host }) => host === null);
    await settledWithin(isSearch ? searchMs : waitMs, Promise.all(asked.map(({ answered }) => answered)));
    return [...asked.map(({ item }) => item), ...unasked].map((item) => this.#withSettledDisks(item));
  }

  /** The record has them even while the guest's host is away. Each is a volume of Berth. */
  #withSettledDisks(item: DetailsItem): DetailsItem {
    const { xml = "", disks = [] } = this.#deps.startCheck.recordOf(item.name) ?? {};
    const hasVolume = disks.some((disk) => chainOf(disk).some(volumeNameIn));
    const parse = hasVolume || xml.includes(leftDisksNote.namespace) ? parseXml(xml) : undefined;
    if (parse?.ok !== true) return item;
    const [settled, present] = [hasVolume ? settledDisks(parse.root) : {}, disksByTarget(parse.root)];
    const left = leftDisks(parse.root)
      .filter(({ target }) => !present.has(target) && !["nvram", "tpm"].includes(target))
      .map(({ target, source }) => ({ target, source }));
    return {
      ...item,
      ...(Object.keys(settled).length > 0 && { settled_disks: settled }),
      ...(left.length > 0 && { left_disks: left }),
    };
  }

  #ask(host: HostId | null, candidates: readonly HostId[], guests: GuestId[], addresses: boolean): void {
    let unknown = host === null ? hasNotRun : `${host} has no definition of it`;
    const ask = (candidate: HostId) =>
      this.#deps.rpc
        .call(candidate, "guestDetails", { guests, ...(addresses && { addresses }) })
        .catch((error: unknown) => {
          unknown = reasonOf(error);
          return { items: [] };
        });
    const response = Promise.all(candidates.map(ask)).then((answers) => answers.flatMap(({ items }) => items));
    for (const name of guests) {
      const earlier = this.#entries.get(name);
      const entry: Entry = {
        host,
        askedMs: performance.now(),
        isPending: true,
        item:
          earlier?.host === host ? earlier.item : { name, host, unknown: `${host ?? "a host"} has not answered yet` },
        answered: response.then((items) => {
          const found = items.filter((item) => item.name === name);
          entry.item = bestAnswer(found) ?? { name, host, unknown };
          entry.isPending = false;
        }),
      };
      this.#entries.set(name, entry);
    }
  }

  #hostOf(guest: GuestId, snapshot: AgentSnapshot): HostId | null {
    const copies = copiesOf(guest, snapshot);
    const active = copies.find(({ state }) => state === "running" || state === "paused");
    const { records, startCheck } = this.#deps;
    // A guest that has never run may have the name of an earlier one, whose home says nothing about it.
    const recorded = (isDown(guest, snapshot) ? startCheck.recordOf(guest) : records.get(guest))?.host;
    const home = snapshot.members.members.find(({ hostId }) => versionHost(hostId) === recorded)?.hostId;
    return copies[0]?.owner ?? active?.host ?? home ?? copies[0]?.host ?? null;
  }
}
