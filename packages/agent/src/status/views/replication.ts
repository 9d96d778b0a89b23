import { volumeNameIn } from "@berth/domain-xml";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { ReplicationItem } from "../items/status-items.ts";
import { memoizePerSnapshot } from "./memoize.ts";
import { reachabilityByHost } from "./reachability.ts";

export const replicationItems = memoizePerSnapshot((snapshot: AgentSnapshot): readonly ReplicationItem[] => {
  const isFresh = ({ host }: { readonly host: string }) => reachabilityByHost(snapshot).get(host)?.isReachable === true;
  const all = [...(snapshot.replication ?? [])].flatMap(([host, { replicas }]) =>
    replicas.map((report) => ({ ...report, host })),
  );
  // A pool's volume may have left its guest since an unreachable host reported it.
  const users = new Map(
    all.filter((each) => isFresh(each) && volumeNameIn(each.resource)).map((each) => [each.resource, each.guest]),
  );
  const reports = all
    .map((report) => (isFresh(report) ? report : { ...report, guest: users.get(report.resource) ?? report.guest }))
    .sort((a, b) => a.guest.localeCompare(b.guest) || a.host.localeCompare(b.host));
  const pairs = Map.groupBy(reports, ({ guest, resource }) => JSON.stringify([guest, resource]));
  return [...pairs.values()].flatMap((pair): ReplicationItem[] => {
    const [first] = pair;
    if (first === undefined) return [];
    const fresh = pair.filter(isFresh);
    const known = fresh.filter(({ role }) => role !== "unknown");
    const percent = known.find(({ resyncPercent }) => resyncPercent !== undefined)?.resyncPercent;
    const outOfSync = percent === undefined ? "degraded" : "resyncing";
    const state = known.length === 0 ? "unknown" : known.every(({ isInSync }) => isInSync) ? "in-sync" : outOfSync;
    const unmanaged = fresh.find((report) => report.unmanaged !== undefined);
    const replicas = pair.map((report) => {
      const { host, role, summary, isSuspended = false } = report;
      if (!fresh.includes(report)) return { host, role: "unknown", summary: "unreachable" };
      return { host, role, summary, ...(isSuspended && { suspended: true }) };
    });
    return [
      {
        guest: first.guest,
        resource: first.resource,
        state,
        replicas,
        ...(percent !== undefined && { resync_percent: percent }),
        ...(unmanaged && { unmanaged: `on ${unmanaged.host}, ${unmanaged.unmanaged}` }),
      },
    ];
  });
});

export function stateText({ state, resync_percent: percent }: ReplicationItem): string {
  return state === "resyncing" ? `resyncing, ${percent}%` : state.replace("-", " ");
}

/** Describes the replicas, for example `h1 primary: Connected, UpToDate/UpToDate; h2: unreachable`. */
export function replicasText({ replicas }: Pick<ReplicationItem, "replicas">): string {
  return replicas
    .map(({ host, role, summary }) => `${host}${role === "unknown" ? "" : ` ${role}`}: ${summary}`)
    .join("; ");
}

export function replicationText(item: ReplicationItem): string {
  return `${item.resource} is ${stateText(item)} (${replicasText(item)})`;
}
