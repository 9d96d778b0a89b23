/** Fetches the load from the hosts on demand, so that gossip does not have to carry it. No method rejects. */
import { busyMinutes, type GuestId, type HostId, type MeasuredLoad, restMinutes } from "@berth/claims";
import { reasonOf } from "@berth/runtime/agent-error";
import { settledWithin } from "@berth/runtime/process/settled-within";
import type { Caller } from "../core/rpc.ts";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import { reachabilityByHost } from "../status/views/reachability.ts";
import type { loadCalls, SeriesReport, UsageReport } from "./load-calls.ts";
import { type LoadList, loadList, type Reports } from "./load-items.ts";
import { measuredLoad } from "./measured-load.ts";

const waitMs = 3_000;

export class FleetLoad {
  readonly #rpc: Pick<Caller<typeof loadCalls>, "call">;

  constructor({ rpc }: { readonly rpc: Pick<Caller<typeof loadCalls>, "call"> }) {
    this.#rpc = rpc;
  }

  async list(snapshot: AgentSnapshot, minutes: number): Promise<LoadList> {
    return loadList(snapshot.self, minutes, await this.#usage(snapshot, minutes));
  }

  series(snapshot: AgentSnapshot, minutes: number, guests: readonly GuestId[]): Promise<Reports<SeriesReport>> {
    return askHosts(snapshot, (host) => this.#rpc.call(host, "loadSeries", { minutes, guests }));
  }

  /** The input of `berth balance`. */
  async measured(snapshot: AgentSnapshot): Promise<MeasuredLoad> {
    const [series, recent, rest] = await Promise.all([
      this.series(snapshot, busyMinutes, []),
      this.#usage(snapshot, busyMinutes),
      this.#usage(snapshot, restMinutes),
    ]);
    return measuredLoad({ series, recent, rest });
  }

  #usage(snapshot: AgentSnapshot, minutes: number): Promise<Reports<UsageReport>> {
    return askHosts(snapshot, (host) => this.#rpc.call(host, "loadUsage", { minutes }));
  }
}

async function askHosts<Report>(
  snapshot: AgentSnapshot,
  ask: (host: HostId) => Promise<Report>,
): Promise<Reports<Report>> {
  const hosts = reachabilityByHost(snapshot);
  const isObserver = (host: HostId) => hosts.get(host)?.member?.role === "observer";
  const reports = new Map<HostId, Report>();
  const reasons = new Map<HostId, string>();
  const asked = [...hosts.values()].filter(({ host, member }) => member?.hypervisor && !isObserver(host));
  const calls = asked.map(async ({ host, isReachable, silence }) => {
    if (!isReachable) return reasons.set(host, silence);
    // Peers drop an observer's calls without replying.
    if (isObserver(snapshot.self)) return reasons.set(host, `an observer cannot query ${host}`);
    try {
      return reports.set(host, await ask(host));
    } catch (error) {
      // The error of a local call does not name the host.
      return reasons.set(host, `${host === snapshot.self ? `${host} refused: ` : ""}${reasonOf(error)}`);
    }
  });
  await settledWithin(waitMs, ...calls);
  const missing = asked.filter(({ host }) => !reports.has(host));
  return {
    byHost: new Map(reports),
    missing: missing.map(({ host }) => ({ host, reason: reasons.get(host) ?? `${host} has not answered yet` })),
  };
}
