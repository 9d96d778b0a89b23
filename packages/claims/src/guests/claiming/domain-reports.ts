/**
 * Keeps each other host's last complete report of its unclaimed domains. The reports are persisted, because gossip
 * forgets a host that is down once all other agents have restarted. A clone or a restored copy uses its
 * original's name, so a report replaces only that of the same machine.
 */

import type { Outbox } from "../../base/outbox.ts";
import type { Now } from "../../base/time.ts";
import type { GuestId, HostId } from "../../base/types.ts";
import type { DurableRecord } from "../../formats/records.ts";
import type { Gossip } from "../../gossip/gossip.ts";
import type { Rules } from "../../rules/rules.ts";
import { UnmanagedCopies } from "./unmanaged-copies.ts";

/**
 * A new name in a report is persisted at once. Other changes are collected for this long, because losing one only
 * delays a start, and adopting a host's guests changes its report once for each.
 */
const persistDelayMs = 5_000;

interface Dependencies {
  readonly self: HostId;
  readonly rules: Rules;
  readonly gossip: Gossip;
  readonly outbox: Outbox;
}

interface Report {
  readonly names: ReadonlySet<GuestId>;
  /** Undefined for releases up to 0.3.0, whose reports count as those of the host's latest machine. */
  readonly machine: string | undefined;
  /** Absent if the report does not come from the gossip of this agent run. */
  readonly digest?: string;
}

export class DomainReports {
  readonly #deps: Dependencies;
  /** Each host has one report for each machine, the latest last. */
  readonly #reports = new Map<HostId, readonly Report[]>();
  readonly #unmanaged: UnmanagedCopies;
  #persistAtMs = Number.POSITIVE_INFINITY;

  constructor(deps: Dependencies, durable: readonly DurableRecord[]) {
    const stored = durable.find((record) => record.kind === "domain-reports")?.value;
    const hosts = stored?.version === 1 ? stored.hosts : [];
    this.#deps = deps;
    this.#unmanaged = new UnmanagedCopies((stored?.version === 1 && stored.unmanaged) || []);
    for (const [host, names, machine] of hosts)
      this.#reports.set(host, [...this.#of(host), { names: new Set(names), machine }]);
  }

  hasReported(host: HostId): boolean {
    return this.#reports.has(host);
  }

  /** Whether a last complete report of the host, or a later advert, shows a domain of this name without a claim. */
  lists(host: HostId, guest: GuestId): boolean {
    return (
      this.#of(host).some(({ names }) => names.has(guest)) || this.#deps.gossip.store.unclaimedOn(host).names.has(guest)
    );
  }

  /** Whether the guest was reported by a machine whose host name another machine has used since. */
  listsOnFormerMachine(host: HostId, guest: GuestId): boolean {
    return this.#of(host)
      .slice(0, -1)
      .some(({ names }) => names.has(guest));
  }

  /** Whether the guest was reported under the host's name, but not by a machine known to have this agent run. */
  listsOnOtherMachine(host: HostId, agentRun: number, guest: GuestId): boolean {
    const machines = this.#of(host).flatMap(({ names, machine }) => (names.has(guest) ? (machine ?? []) : []));
    const advert = this.#deps.gossip.store.reportOf(host);
    return machines.length > 0 && !(advert?.agentRun === agentRun && machines.includes(advert.machine ?? ""));
  }

  /** Whether the host's advert announces other unclaimed domains than those whose adverts have arrived. */
  isArriving(host: HostId): boolean {
    const { store } = this.#deps.gossip;
    const announced = store.reportOf(host)?.unclaimed;
    return announced !== undefined && announced !== store.unclaimedOn(host).digest;
  }

  /** The epoch with which the host has reported an unmanaged copy that it has neither claimed nor ended since. */
  unmanagedEpoch(host: HostId, guest: GuestId): number | undefined {
    return this.#unmanaged.epochOf(host, guest);
  }

  /** Once a live host has a later claim, the guest is handed over and fails over as usual. */
  onOwned(guest: GuestId, epoch: number, now: Now): void {
    if (this.#unmanaged.dropBefore(guest, epoch)) this.#persistSoon(now);
  }

  /** A host sends its first advert only after it has listed its domains. Returns true for a host's first report. */
  onAdverts(host: HostId, now: Now): boolean {
    const { self, gossip } = this.#deps;
    if (host === self) return false;
    const isFirst = this.#update(host, now);
    const { unmanaged } = gossip.store.unclaimedOn(host);
    if (this.#unmanaged.add(host, unmanaged)) this.#persistAtMs = 0;
    // A copy that is promised again has no protection until its host has claimed it.
    const remains = (guest: GuestId) => unmanaged.has(guest) || this.lists(host, guest);
    const isComplete = gossip.store.reportOf(host) !== undefined && !this.isArriving(host);
    if (isComplete && this.#unmanaged.retain(host, remains)) this.#persistSoon(now);
    return isFirst;
  }

  #update(host: HostId, now: Now): boolean {
    const { gossip, rules } = this.#deps;
    const [before, { names, digest }] = [this.#of(host).at(-1), gossip.store.unclaimedOn(host)];
    const advert = gossip.store.reportOf(host);
    if (advert === undefined || this.isArriving(host)) return false;
    const { machine } = advert;
    if (before?.digest === digest && before.machine === machine) return false;
    const others = this.#of(host).filter(
      (each) =>
        each.names.size > 0 &&
        rules.keepsReport(each.machine !== undefined && each.machine !== (machine ?? before?.machine)),
    );
    this.#set(host, others, { names: new Set(names), machine, digest }, now);
    return before === undefined;
  }

  /** An operator has confirmed that the host is off, so it runs nothing. Gossip would not repeat that after a crash. */
  onConfirmedOff(host: HostId, now: Now): void {
    if (!this.hasReported(host) || this.#of(host).some(({ names }) => names.size > 0)) this.#persistAtMs = 0;
    if (this.#unmanaged.retain(host, () => false)) this.#persistAtMs = 0;
    this.#set(host, [], { names: new Set(), machine: this.#of(host).at(-1)?.machine }, now);
  }

  /** Drops the reports of former hosts. One that joins again may have started guests meanwhile. */
  drop(hasEnded: (host: HostId) => boolean): void {
    for (const host of [...this.#reports.keys()].filter(hasEnded)) {
      this.#reports.delete(host);
      this.#unmanaged.retain(host, () => false);
      this.#persistAtMs = 0;
    }
  }

  tick(now: Now): void {
    if (now.bootMs < this.#persistAtMs) return;
    this.#persistAtMs = Number.POSITIVE_INFINITY;
    const hosts = [...this.#reports].flatMap(([host, reports]) =>
      reports.map(({ names, machine }) =>
        machine === undefined ? ([host, [...names]] as const) : ([host, [...names], machine] as const),
      ),
    );
    const unmanaged = this.#unmanaged.stored;
    const value = { version: 1, hosts, ...(unmanaged.length > 0 && { unmanaged }) } as const;
    this.#deps.outbox.persist({ kind: "domain-reports", value });
  }

  #of(host: HostId): readonly Report[] {
    return this.#reports.get(host) ?? [];
  }

  #set(host: HostId, others: readonly Report[], report: Report, now: Now): void {
    const { names: before, machine } = this.#of(host).at(-1) ?? {};
    this.#reports.set(host, [...others, report]);
    if (before !== undefined && (machine !== report.machine || [...report.names].some((name) => !before.has(name))))
      this.#persistAtMs = 0;
    else if (before?.size !== report.names.size) this.#persistSoon(now);
  }

  #persistSoon(now: Now): void {
    this.#persistAtMs = Math.min(this.#persistAtMs, now.bootMs + persistDelayMs);
  }
}
