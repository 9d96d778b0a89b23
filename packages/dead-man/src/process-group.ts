/** Finds and ends a process group, which its leader identifies. Each function returns whether the group has a process. */
import { readdirSync } from "node:fs";
import type { ProcessIdentity } from "@berth/claims";
import { killIfDrained } from "@berth/runtime/process/drained-kill";
import { statusFields } from "./agent-on-duty.ts";

/** Each poll reads the state of every process of the host, so it becomes rare once the storage seems to hang. */
const drainPolls = { quick: 20, quickMs: 50, slowMs: 2_000 };
const draining = new Set<number>();

export function hasGroup(leader: ProcessIdentity): boolean {
  return signalGroup(leader, 0);
}

export function killGroup(leader: ProcessIdentity): boolean {
  return signalGroup(leader, "SIGKILL");
}

/** Stops the group, and kills each of its processes once that one's writes have returned. */
export function drainAndKillGroup(leader: ProcessIdentity): boolean {
  if (!signalGroup(leader, "SIGSTOP")) return false;
  if (draining.has(leader.pid)) return true;
  draining.add(leader.pid);
  const poll = (count: number): void => {
    const members = signalGroup(leader, "SIGSTOP") ? membersOf(leader.pid) : [];
    for (const pid of members) killIfDrained(pid);
    if (members.length === 0) draining.delete(leader.pid);
    else setTimeout(poll, count < drainPolls.quick ? drainPolls.quickMs : drainPolls.slowMs, count + 1).unref();
  };
  poll(0);
  return true;
}

/** The kernel reuses the pid of a group's leader only once the group has no process. */
function signalGroup({ pid, startTicks }: ProcessIdentity, signal: NodeJS.Signals | 0): boolean {
  if ((startTicksOf(pid) ?? startTicks) !== startTicks) return false;
  try {
    process.kill(-pid, signal);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "ESRCH";
  }
  // A signal also reaches zombies, and a stopped agent does not reap its children.
  return runsIn(pid, pid) || membersOf(pid).length > 0;
}

function membersOf(group: number): readonly number[] {
  return readdirSync("/proc")
    .map(Number)
    .filter((pid) => pid > 0 && runsIn(group, pid));
}

/** A process has ended when all its threads have. */
function runsIn(group: number, pid: number): boolean {
  const fields = fieldsOf(pid);
  return Number(fields?.[2]) === group && (fields?.[0] !== "Z" || Number(fields[17]) > 1);
}

export function startTicksOf(pid: number): number | undefined {
  const fields = fieldsOf(pid);
  return fields && Number(fields[19]);
}

/** Undefined if no process has the pid. */
function fieldsOf(pid: number): readonly string[] | undefined {
  try {
    return statusFields(pid);
  } catch {
    return undefined;
  }
}
