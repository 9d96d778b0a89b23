import type { Report } from "@berth/p2p/schemas/host-reports";
import { isOverdue } from "@berth/records/backups/schedule";
import { periodOf } from "../../guests/backup-period.ts";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { BackupStatus, GuestBackupItem } from "../items/backup-items.ts";
import { memoizePerSnapshot } from "./memoize.ts";
import { reachabilityByHost } from "./reachability.ts";

type GuestState = Report<"backups">["guests"][number];

/** Undefined unless backups are set up. Ages are computed here, so the last report of a lost host grows old too. */
export const backupStatus = memoizePerSnapshot((snapshot: AgentSnapshot): BackupStatus | undefined => {
  const isReachable = (host: string) => host === snapshot.self || reachabilityByHost(snapshot).get(host)?.isReachable;
  const reports = [...(snapshot.backups ?? [])].sort(([a], [b]) => Number(isReachable(a)) - Number(isReachable(b)));
  if (reports.at(-1)?.[1].isSetUp !== true) return undefined;
  // Later entries win, and those are from reachable hosts.
  const states = new Map(reports.flatMap(([, { guests }]) => guests.map((state) => [state.guest, state] as const)));
  const { promises, guarded } = snapshot.policy;
  const guests = new Map(
    [...promises, ...guarded].flatMap((each) =>
      each.kind === "guest" && each.state !== "delete" ? [[each.name, each]] : [],
    ),
  );
  return {
    guests: [...guests].map(([guest, promise]) =>
      itemOf(guest, states.get(guest), snapshot.wallClockMs, periodOf(promise)),
    ),
    problems: reports.flatMap(([host, { problem }]) => (problem && isReachable(host) ? { host, reason: problem } : [])),
    exposed_on: reports.flatMap(([host, { isExposed }]) => (isExposed && isReachable(host) ? host : [])),
  };
});

function itemOf(guest: string, state: GuestState | undefined, nowMs: number, periodMs: number): GuestBackupItem {
  return {
    guest,
    state: state === undefined ? "unknown" : verdictOf(state, nowMs, periodMs),
    last_at: state?.lastMs === undefined ? null : new Date(state.lastMs).toISOString(),
    reason: state?.excluded ?? state?.problem ?? null,
    damage: state?.damage ?? null,
    damage_replaced: state?.isReplaced === true,
    left_out: state?.leftOut ?? null,
  };
}

function verdictOf(state: GuestState, nowMs: number, periodMs: number): GuestBackupItem["state"] {
  if (state.excluded !== undefined) return "excluded";
  if (isOverdue(state, nowMs, periodMs)) return "overdue";
  if (state.problem !== undefined) return "failed";
  return state.lastMs === undefined ? "pending" : "good";
}
