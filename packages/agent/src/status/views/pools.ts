import { isPoolHost, type Pool, poolSource } from "@berth/runtime/config/pool";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { PoolItem } from "../items/site-items.ts";
import { reachabilityByHost } from "./reachability.ts";

/** The declared pools, and then the other shared stores of running guests. The fullest reading of each counts. */
export function poolItems(snapshot: AgentSnapshot): PoolItem[] {
  const readings = [...(snapshot.space ?? [])]
    .filter(([host]) => reachabilityByHost(snapshot).get(host)?.isReachable)
    .flatMap(([host, { stores }]) => stores.map((store) => ({ host, ...store })));
  const itemOf = (name: string, source: string, pool?: Pool): PoolItem => {
    const own = readings.filter(
      (each) => each.source === source && (pool === undefined || isPoolHost(pool, each.host)),
    );
    const [fullest] = own
      .filter(({ totalBytes }) => totalBytes)
      .sort((a, b) => (a.freeBytes ?? 0) - (b.freeBytes ?? 0));
    return {
      name,
      source,
      declared: pool !== undefined,
      hosts: pool?.type === "drbd" ? pool.hosts.map(({ host }) => host) : null,
      size_bytes: fullest?.totalBytes ?? null,
      free_bytes: fullest?.freeBytes ?? null,
      problems: own.flatMap(({ host, problem }) => (problem === undefined ? [] : `on ${host}: ${problem}`)),
    };
  };
  const declared = [...(snapshot.pools ?? [])].map(([name, pool]) => itemOf(name, poolSource(pool), pool));
  const others = new Set(
    readings.map(({ source }) => source).filter((source) => declared.every((item) => item.source !== source)),
  );
  return [...declared, ...[...others].map((source) => itemOf(source, source))];
}
