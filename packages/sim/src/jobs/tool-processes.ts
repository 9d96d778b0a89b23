/** The processes that agents have started for jobs on one machine. They outlive the agent, and ignore its stalls. */
import type { JobTools } from "@berth/records/jobs/job-turn";
import type { EventQueue } from "../time/event-queue.ts";

interface Tool {
  readonly job: string;
  readonly onExit: (isComplete: boolean) => void;
  isKilled: boolean;
}

interface ToolHost {
  readonly frozen: boolean;
  readonly watchdog: { wake(): void };
}

/** How long a killed process takes to exit. */
const exitMs = 30;
const sleepPollMs = 50;

export class ToolProcesses implements JobTools {
  /** While this is set, no tool exits. The assumptions allow that beyond a lease only with a watchdog device. */
  isStuck = false;
  readonly #machine: ToolHost;
  readonly #queue: EventQueue;
  readonly #tools = new Set<Tool>();

  constructor(machine: ToolHost, queue: EventQueue) {
    this.#machine = machine;
    this.#queue = queue;
  }

  start(job: string, forMs: number, onExit: Tool["onExit"]): void {
    const tool = { job, onExit, isKilled: false };
    this.#tools.add(tool);
    this.#machine.watchdog.wake();
    this.#exitAfter(forMs, tool);
  }

  get hasAny(): boolean {
    return this.#tools.size > 0;
  }

  has(job: string): boolean {
    return [...this.#tools].some((tool) => tool.job === job);
  }

  kill(job: string): void {
    for (const tool of this.#tools) {
      if (tool.job !== job || tool.isKilled) continue;
      tool.isKilled = true;
      this.#exitAfter(exitMs, tool);
    }
  }

  /** Returns whether a tool has yet to exit. */
  killAll(): boolean {
    for (const { job } of this.#tools) this.kill(job);
    return this.#tools.size > 0;
  }

  powerOff(): void {
    for (const tool of this.#tools) tool.onExit(false);
    this.#tools.clear();
  }

  #exitAfter(ms: number, tool: Tool): void {
    const exit = (): void => {
      if ((this.#machine.frozen || this.isStuck) && this.#tools.has(tool)) this.#exitAfter(sleepPollMs, tool);
      else if (this.#tools.delete(tool)) tool.onExit(!tool.isKilled);
    };
    this.#queue.after(ms, exit, undefined);
  }
}
