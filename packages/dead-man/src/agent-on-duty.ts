/** The file in which an agent names itself before it votes. The standby acts only once that agent has ended. */
import { readlinkSync } from "node:fs";
import { join } from "node:path";
import type { ProcessIdentity } from "@berth/claims";
import { readBootId } from "@berth/runtime/clock/host-clock";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { readTmpfsFile } from "./tmpfs-file.ts";

export interface AgentOnDuty extends ProcessIdentity {
  readonly version: 1;
  /** See {@link processScope}. */
  readonly scope: string;
  /** The systemd unit that restarts the agent, if any. */
  readonly unit?: string | undefined;
  /** The agent has failed and votes no more, although its process is still shutting down. */
  readonly hasEnded?: true;
  /** The agent was told to stop. Only its unit shows whether that is a restart. */
  readonly wasStopped?: true;
}

export function standbyPath(runDir: string, name: string): string {
  return join(runDir, `standby-${name}`);
}

let scope: string | undefined;

/** Names the boot and the namespaces outside which a pid and its start time mean nothing. */
export function processScope(): string {
  scope ??= [readBootId(), namespaceOf("pid"), namespaceOf("time")].join(" ");
  return scope;
}

function namespaceOf(kind: string): string {
  try {
    return readlinkSync(`/proc/self/ns/${kind}`);
  } catch {
    return "none";
  }
}

export function readAgentOnDuty(runDir: string): AgentOnDuty | undefined {
  const agent = readTmpfsFile(standbyPath(runDir, "agent")) as AgentOnDuty | undefined;
  return agent?.version === 1 && agent.scope === processScope() ? agent : undefined;
}

export function hasEnded(agent: AgentOnDuty): boolean {
  return agent.hasEnded === true || !mayBeRunning(agent);
}

/** Only the main thread counts, because another thread of a killed agent can wait for a hung disk indefinitely. */
export function mayBeRunning({ pid, startTicks }: ProcessIdentity): boolean {
  try {
    const fields = statusFields(pid);
    return Number(fields[19]) === startTicks && fields[0] !== "Z" && fields[0] !== "X";
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    return code !== "ENOENT" && code !== "ESRCH";
  }
}

export function ownProcess(): ProcessIdentity {
  return { pid: process.pid, startTicks: Number(statusFields(process.pid)[19]) };
}

/** Returns the fields of proc_pid_stat(5) that follow the command name. */
export function statusFields(pid: number): readonly string[] {
  const stat = readUtf8(`/proc/${pid}/stat`, "state");
  return stat.slice(stat.lastIndexOf(")") + 2).split(" ");
}
