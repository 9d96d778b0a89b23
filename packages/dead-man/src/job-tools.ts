/**
 * The process groups that the agent has started for jobs (protocol, step 25). They can outlive the agent and its lease,
 * so they are listed in tmpfs, where the dead-man, the standby and the next agent find and kill them.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { ProcessIdentity } from "@berth/claims";
import { processScope } from "./agent-on-duty.ts";
import { drainAndKillGroup, hasGroup, killGroup, startTicksOf } from "./process-group.ts";
import { readTmpfsFile, replaceTmpfsFile } from "./tmpfs-file.ts";
import { withdrawVerdict } from "./watchdog/feeder-files.ts";

/** The identity is that of the group's leader. */
export interface JobTool extends ProcessIdentity {
  readonly job: string;
  /** The tool may change files on which another host works once it has taken the job over. */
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
  return listedTools(runDir).filter(killTool);
}

export function hasJobTools(runDir: string): boolean {
  return listedTools(runDir).some(hasGroup);
}

function killTool(tool: JobTool): boolean {
  return tool.isShared ? drainAndKillGroup(tool) : killGroup(tool);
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
      killTool(tool);
      this.#dropEnded();
    };
  }

  has(job: string): boolean {
    this.#dropEnded();
    return this.#tools.some((tool) => tool.job === job);
  }

  kill(job: string): void {
    for (const tool of this.#tools) if (tool.job === job) killTool(tool);
  }

  #dropEnded(): void {
    const left = this.#tools.filter(hasGroup);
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
