/**
 * Derives one list of long operations from the state that each kind keeps. The inputs are API items that earlier
 * releases serve too, so that the CLI can follow an operation with any agent.
 */
import { formatCount } from "@berth/model";
import type { MoveItem, MovePlan } from "../../migration/calls.ts";
import type { JobItem } from "../items/job-items.ts";
import { isOpen, type OperationItem } from "../items/operation-items.ts";
import type { GuestItem, MaintenanceItem, ShutdownItem, StatusItem } from "../items/status-items.ts";

const unmeasured = { progress: null, started_at: null } as const;

/**
 * The operations that are in progress, or whose failure needs an operator.
 * @param moves the migrations from the responding host; it has no state of the others
 */
export function operationItems(
  status: Pick<StatusItem, "host" | "hosts" | "jobs" | "maintenance" | "shutdown">,
  guests: readonly GuestItem[],
  moves: readonly MoveItem[],
): readonly OperationItem[] {
  const { host: self, hosts, jobs = [], maintenance, shutdown } = status;
  const drains = hosts
    .filter(({ draining }) => draining)
    .map(({ name }) => drainOperation(name, guests, self, name === self && moves.some(isSending)));
  return [
    ...(shutdown === undefined ? [] : [shutdownOperation(shutdown, self)]).filter(isOpen),
    ...(maintenance === undefined || maintenance.step === "free" ? [] : [maintenanceOperation(maintenance)]),
    ...drains.filter(isOpen),
    ...moves.map(migrationOperation).filter(isOpen),
    ...jobs.map(jobOperation),
  ];
}

export function jobOperation(job: JobItem): OperationItem {
  const { id, command, host, guests, state, steps, step, progress, reason, created_at } = job;
  return {
    kind: "job",
    id,
    command,
    host,
    guests,
    state,
    detail: reason ?? (isOpen(job) && step !== null ? `step: ${step}` : ""),
    progress: step === null ? 1 : (steps.indexOf(step) + (progress ?? 0)) / steps.length,
    started_at: created_at,
  };
}

/**
 * @param self the host that has listed the `copies`
 * @param sendsMemory during post-copy a guest still depends on the drained host, which no longer owns it
 */
export function drainOperation(
  host: string,
  copies: readonly GuestItem[],
  self: string,
  sendsMemory: boolean,
): OperationItem {
  // An agent knows its own claims directly, and those of other hosts through gossip.
  const isOwned = ({ here, owner }: GuestItem) => (host === self ? here?.owned === true : owner === host);
  // A running guest has no owner while its host is claiming it, as after a long absence of the agent.
  const runsThere = (copy: GuestItem) =>
    copy.protected && copy.owner === null && copy.host === host && copy.state === "running";
  const left = copies.filter((copy) => (isOwned(copy) || runsThere(copy)) && copy.held_until === undefined);
  const guests = [...new Set(left.map(({ name }) => name))];
  const drain = { kind: "drain", id: host, command: `drain ${host}`, host, guests, ...unmeasured } as const;
  if (guests.length === 0)
    return sendsMemory
      ? { ...drain, state: "running", detail: `${host} is still sending memory` }
      : { ...drain, state: "done", detail: "" };
  const some = `${guests.slice(0, 5).join(", ")}${guests.length > 5 ? " and more" : ""}`;
  return { ...drain, state: "running", detail: `${host} still owns ${formatCount(guests.length, "guest")}: ${some}` };
}

export function isTransferring({ phase }: MoveItem): boolean {
  return phase === "disks" || phase === "memory" || phase === "post-copy";
}

export function isSending(move: MoveItem): boolean {
  return isTransferring(move) || move.phase === "preparing";
}

const migrationStates = { waiting: "waiting", arrived: "done", boot: "done", failed: "failed" } as const;

/** The source's part of a move, which ends before the guest runs on its destination. */
function migrationOperation(move: MoveItem): OperationItem {
  const { to, phase, reason, memory_bytes, memory_left_bytes, disk_bytes, disk_left_bytes } = move;
  const bytes = memory_bytes + disk_bytes;
  return {
    ...migrationOf(move),
    state: phase in migrationStates ? migrationStates[phase as keyof typeof migrationStates] : "running",
    detail: `to ${to ?? "another host"}: ${reason ?? phase}`,
    progress: bytes > 0 ? 1 - (memory_left_bytes + disk_left_bytes) / bytes : null,
  };
}

/**
 * A planned move up to the guest's arrival.
 * @param move absent if the source's release lists no moves, or its agent has restarted
 */
export function moveOperation(plan: MovePlan, move: MoveItem | undefined, copies: readonly GuestItem[]): OperationItem {
  const source = move && migrationOperation(move);
  if (source !== undefined && source.state !== "done") return source;
  const { guest, from, how } = plan;
  if (copies.some((copy) => hasArrived(plan, copy))) return { ...migrationOf(plan), state: "done", detail: "" };
  return source === undefined && how === "live"
    ? { ...migrationOf(plan), state: "failed", detail: `the agent of ${from} restarted while ${guest} was migrating` }
    : { ...migrationOf(plan), state: "waiting", detail: "it does not run on its destination yet" };
}

function migrationOf({ guest, from }: Pick<MovePlan, "guest" | "from">) {
  return {
    kind: "migration",
    id: guest,
    command: `move ${guest}`,
    host: from,
    guests: [guest],
    ...unmeasured,
  } as const;
}

/** A paused guest counts too, because it stays paused after a live migration. */
function hasArrived({ guest, from, how }: MovePlan, { name, host, owner, state, promised }: GuestItem): boolean {
  const mayBePaused = how === "live" || promised === "suspended";
  return (
    name === guest && host !== from && host === owner && (state === "running" || (state === "paused" && mayBePaused))
  );
}

const maintenanceTexts = {
  draining: "draining the host",
  running: "running the command",
  rebooting: "rebooting the host",
  checking: "checking the host",
};

export function maintenanceOperation({ host, step, reason, problem }: MaintenanceItem): OperationItem {
  const run = { kind: "maintenance", id: host, command: "maintain", host, guests: [], ...unmeasured } as const;
  if (step === "free") return { ...run, state: "done", detail: "" };
  if (step === "failed") return { ...run, state: "failed", detail: reason };
  if (problem !== undefined) return { ...run, state: "waiting", detail: problem };
  return { ...run, state: "running", detail: `${maintenanceTexts[step]}${reason === "" ? "" : `: ${reason}`}` };
}

/** @param sendsMemory a guest that is migrating from the host would crash without it */
export function shutdownOperation(shutdown: ShutdownItem, host: string, sendsMemory = false): OperationItem {
  const { fleet, guests, hosts, complete } = shutdown;
  const command = fleet ? "fleet shutdown" : "host-shutdown";
  const operation = { kind: "shutdown", id: host, command, host, guests, ...unmeasured } as const;
  if (complete && !sendsMemory) return { ...operation, state: "done", detail: "" };
  const awaited = [...guests, ...hosts.map((name) => `host ${name}`)];
  const some = `${awaited.slice(0, 8).join(", ")}${awaited.length > 8 ? ` and ${awaited.length - 8} more` : ""}`;
  return { ...operation, state: "running", detail: `waiting for ${some || "the hypervisor"}` };
}
