import { type EnvironmentPromise, formatPosition, hypervisorOf, isManagedType } from "@berth/model";
import type { PromiseReport } from "../../converge/pass-report.ts";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { GuestItem, PromiseItem } from "../items/status-items.ts";
import { copyText, guestItemsByName } from "./fleet-guests.ts";
import { matchingHosts, networkItems, passAgeSeconds } from "./host-views.ts";
import { explainedMax, nowhereText, runsNowhere } from "./runs-nowhere.ts";
import { changesElsewhere } from "./waiting-changes.ts";

export function promiseItems(snapshot: AgentSnapshot): PromiseItem[] {
  const { policy, lastPass } = snapshot;
  const guests = guestItemsByName(snapshot);
  const reports = new Map(lastPass?.promises.map((report) => [`${report.kind}/${report.name}`, report]));
  const ageSeconds = passAgeSeconds(snapshot);
  const elsewhere = changesElsewhere(snapshot);
  const networks = new Map(networkItems(snapshot).map(({ name, state }) => [name, state]));
  let explained = 0;
  return policy.promises.map((promise) => {
    const report = reports.get(`${promise.kind}/${promise.name}`);
    const copies = promise.kind === "guest" ? (guests.get(promise.name) ?? []) : [];
    const fault =
      copies.find(({ condition }) => condition !== undefined)?.condition_reason ??
      (runsNowhere(copies, snapshot) ? nowhereText(snapshot, copies, ++explained <= explainedMax) : undefined);
    return {
      name: promise.name,
      kind: promise.kind,
      type: promise.type,
      state: promise.state,
      class: promise.hostClass,
      holds_here: promise.hostHolds,
      holds_on: promise.kind === "guest" ? matchingHosts(promise, snapshot) : [],
      outcome: fault !== undefined && report !== undefined ? "failed" : (report?.outcome ?? null),
      reason: report?.failure?.message ?? fault ?? report?.reason ?? "",
      now: nowText(promise, report, copies, networks),
      pending: (promise.kind === "guest" ? elsewhere.get(promise.name) : undefined) ?? report?.pending ?? [],
      place: formatPosition(promise.position),
      age_seconds: ageSeconds,
    };
  });
}

function nowText(
  { kind, name, type }: EnvironmentPromise,
  report: PromiseReport | undefined,
  copies: readonly GuestItem[],
  networkStates: ReadonlyMap<string, string>,
): string {
  if (kind === "guest") return copies.map(copyText).join("; ") || "nowhere";
  if (!isManagedType(hypervisorOf(type))) return networkStates.get(name) ?? "unknown";
  // vSphere networks are observed only during convergence. The reported goal state is real only if the run succeeded.
  return report?.outcome === "kept" || report?.outcome === "repaired" ? report.here : "unknown";
}
