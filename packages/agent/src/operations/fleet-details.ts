import { type GuestId, type HostId, versionHost } from "@berth/claims";
import { reasonOf } from "@berth/runtime/agent-error";
import { settledWithin } from "@berth/runtime/process/settled-within";
import type { GuestDetails } from "../guests/guest-calls.ts";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import { guestItemsByName } from "../status/views/fleet-guests.ts";
import { reachabilityByHost } from "../status/views/reachability.ts";
import type { TaskDependencies } from "./tasks/task-context.ts";

/** `host` runs the guest, or ran it last. `unknown` says why there are no details. */
export type DetailsItem =
  | GuestDetails
  | { readonly name: GuestId; readonly host: HostId | null; readonly unknown: string };

interface Entry {
  readonly askedMs: number;
  readonly answered: Promise<void>;
  item: DetailsItem;
  isPending: boolean;
}

export interface Patience {
  /** Details that were requested at most this long ago are reused. */
  readonly maxAgeMs: number;
  readonly waitMs: number;
}

const guestsPerCall = 100;
/** An earlier answer stands in for a late one for this long. */
const keptMs = 15_000;

/** Fetches the details of guests from their hosts on demand, so that gossip does not have to carry them. */
export class FleetDetails {
  readonly #deps: Pick<TaskDependencies, "moves" | "records">;
  readonly #entries = new Map<GuestId, Entry>();

  constructor(deps: Pick<TaskDependencies, "moves" | "records">) {
    this.#deps = deps;
  }

  /** Never rejects. */
  async of(
    guests: readonly GuestId[],
    snapshot: AgentSnapshot,
    { maxAgeMs, waitMs }: Patience,
  ): Promise<readonly DetailsItem[]> {
    const nowMs = performance.now();
    for (const [guest, { askedMs }] of this.#entries) if (nowMs - askedMs > keptMs) this.#entries.delete(guest);
    const unasked: DetailsItem[] = [];
    const asked: Entry[] = [];
    for (const [host, names] of Map.groupBy(guests, (guest) => this.#hostOf(guest, snapshot))) {
      if (host === null || reachabilityByHost(snapshot).get(host)?.isReachable !== true) {
        const unknown = host === null ? "it has not run on any host" : `${host} is unreachable`;
        unasked.push(...names.map((name) => ({ name, host, unknown })));
        continue;
      }
      const due = names.filter((name) => {
        const entry = this.#entries.get(name);
        return entry?.item.host !== host || (!entry.isPending && nowMs - entry.askedMs >= maxAgeMs);
      });
      while (due.length > 0) this.#ask(host, due.splice(0, guestsPerCall));
      asked.push(...names.flatMap((name) => this.#entries.get(name) ?? []));
    }
    await settledWithin(waitMs, Promise.all(asked.map(({ answered }) => answered)));
    return [...asked.map(({ item }) => item), ...unasked];
  }

  #ask(host: HostId, guests: GuestId[]): void {
    const response = this.#deps.moves.rpc.call(host, "guestDetails", { guests }).then(
      ({ items }) => ({ items, unknown: `${host} has no definition of it` }),
      (error: unknown) => ({ items: [], unknown: reasonOf(error) }),
    );
    for (const name of guests) {
      const earlier = this.#entries.get(name)?.item;
      const entry: Entry = {
        askedMs: performance.now(),
        isPending: true,
        item: earlier?.host === host ? earlier : { name, host, unknown: `${host} has not answered yet` },
        answered: response.then(({ items, unknown }) => {
          entry.item = items.find((item) => item.name === name) ?? { name, host, unknown };
          entry.isPending = false;
        }),
      };
      this.#entries.set(name, entry);
    }
  }

  #hostOf(guest: GuestId, snapshot: AgentSnapshot): HostId | null {
    const copies = guestItemsByName(snapshot).get(guest) ?? [];
    const active = copies.find(({ state }) => state === "running" || state === "paused");
    const recorded = this.#deps.records.get(guest)?.host;
    const home = snapshot.members.members.find(({ hostId }) => versionHost(hostId) === recorded)?.hostId;
    return copies[0]?.owner ?? active?.host ?? home ?? copies[0]?.host ?? null;
  }
}
