/**
 * The process groups that the agent has started for jobs (protocol, step 25). They can outlive the agent and its lease,
 * so they are listed in tmpfs, where the dead-man, the standby and the next agent find and kill them.
 */
import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { ProcessIdentity } from "@berth/claims";
import { processScope, statusFields } from "./agent-on-duty.ts";
import { readTmpfsFile, replaceTmpfsFile } from "./tmpfs-file.ts";
import { withdrawVerdict } from "./watchdog/feeder-files.ts";

/** The identity is that of the group's leader. */
export interface JobTool extends ProcessIdentity {
  readonly job: string;
  /** Another host may take the job over, and then work on the same files. */
  readonly isShared: boolean;
}

interface ToolsFile {
  readonly version: 1;
  readonly scope: string;
  readonly tools: readonly JobTool[];
}

function toolsPath(runDir: string): string {
  return join(runDir, "job-tools");
}

/** Kills all listed tools, and returns those that had not ended yet. */
export function killJobTools(runDir: string): readonly JobTool[] {
  return listedTools(runDir).filter((tool) => signalGroup(tool, "SIGKILL"));
}

export function hasJobTools(runDir: string): boolean {
  return listedTools(runDir).some((tool) => signalGroup(tool, 0));
}

function listedTools(runDir: string): readonly JobTool[] {
  const path = toolsPath(runDir);
  const file = existsSync(path) ? (readTmpfsFile(path) as ToolsFile | undefined) : undefined;
  return file?.version === 1 && file.scope === processScope() ? file.tools : [];
}

/** The agent's side of the list. It begins by killing what its predecessor has left. */
export class JobToolList {
  readonly #runDir: string;
  readonly #path: string;
  #tools: readonly JobTool[];

  constructor(runDir: string) {
    this.#runDir = runDir;
    this.#path = toolsPath(runDir);
    this.#tools = killJobTools(runDir);
  }

  /** @returns a function that kills what is left of the group @throws if the list cannot be written */
  add(pid: number, job: string, isShared: boolean): () => void {
    const tool = { pid, startTicks: startTicksOf(pid) ?? 0, job, isShared };
    this.#write([...this.#tools, tool]);
    // A dead-man that has exited may have given its verdict for the rest of this lease.
    withdrawVerdict(this.#runDir);
    return () => {
      signalGroup(tool, "SIGKILL");
      this.#dropEnded();
    };
  }

  has(job: string): boolean {
    this.#dropEnded();
    return this.#tools.some((tool) => tool.job === job);
  }

  kill(job: string): void {
    for (const tool of this.#tools) if (tool.job === job) signalGroup(tool, "SIGKILL");
  }

  #dropEnded(): void {
    const left = this.#tools.filter((tool) => signalGroup(tool, 0));
    if (left.length === this.#tools.length) return;
    try {
      this.#write(left);
    } catch {
      // Every reader skips the entry of a group that has ended.
      this.#tools = left;
    }
  }

  #write(tools: readonly JobTool[]): void {
    if (tools.length === 0) rmSync(this.#path, { force: true });
    else replaceTmpfsFile(this.#path, { version: 1, scope: processScope(), tools } satisfies ToolsFile);
    this.#tools = tools;
  }
}

/** Returns whether the group still has a process. The kernel reuses its leader's pid only once it has none. */
function signalGroup({ pid, startTicks }: ProcessIdentity, signal: "SIGKILL" | 0): boolean {
  if ((startTicksOf(pid) ?? startTicks) !== startTicks) return false;
  try {
    process.kill(-pid, signal);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "ESRCH";
  }
  // A signal also reaches zombies, and a stopped agent does not reap its children.
  return runsIn(pid, pid) || readdirSync("/proc").some((name) => /^\d+$/.test(name) && runsIn(pid, Number(name)));
}

/** A process has ended when all its threads have. */
function runsIn(group: number, pid: number): boolean {
  const fields = fieldsOf(pid);
  return Number(fields?.[2]) === group && (fields?.[0] !== "Z" || Number(fields[17]) > 1);
}

function startTicksOf(pid: number): number | undefined {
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
