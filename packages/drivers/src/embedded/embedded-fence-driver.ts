/** The agent may freeze while it holds the state file's lock, so a suspend waits briefly and a kill takes no lock. */
import { join } from "node:path";
import type { DeadManObservation } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import type { FenceDriver, NamedGuest } from "../fence-driver.ts";
import type { EmbeddedDomain } from "./embedded-state.ts";
import { appendExecutions, monotonicMs } from "./execution-journal.ts";
import { killRun } from "./killed-runs.ts";
import { StateStore } from "./state-store.ts";

/** Timeout for the state file's lock; a process that holds the lock longer is frozen. The wait ends before K1. */
const lockWaitMs = 300;

/** The state file need not exist yet. */
export function openEmbeddedFenceDriver(stateDir: string): FenceDriver {
  return new EmbeddedFenceDriver({ store: new StateStore(join(stateDir, "embedded.json"), { lockWaitMs }) });
}

class EmbeddedFenceDriver implements FenceDriver {
  readonly #store: StateStore;
  #up = true;

  constructor(deps: { readonly store: StateStore }) {
    this.#store = deps.store;
  }

  get up(): boolean {
    return this.#up;
  }

  readonly degraded = [];

  async poll(guests: readonly NamedGuest[]): Promise<readonly DeadManObservation[]> {
    return guests.map((named) => ({ guest: named.guest, state: this.#stateOf(named) }));
  }

  async suspend(named: NamedGuest): Promise<"done" | "failed"> {
    try {
      await this.#store.change((state) => {
        const domain = find(state.domains.values(), named);
        if (domain?.active !== undefined && domain.state === "running")
          state.domains.set(domain.name, { ...domain, state: "paused" });
      });
      this.#up = true;
      return "done";
    } catch (error) {
      return this.#failed(error);
    }
  }

  /** Embedded guests hold no disk locks. */
  async releaseDisks(): Promise<"done" | "failed"> {
    return "done";
  }

  async reacquireDisks(): Promise<"done" | "failed"> {
    return "done";
  }

  /** Embedded guests have no storage connections. */
  recordStorage(): void {}

  sever(): void {}

  kill(named: NamedGuest): "done" | "failed" {
    try {
      const domain = find(this.#store.read().domains.values(), named);
      if (domain?.run === undefined) return "done";
      const { name: guest, run } = domain;
      killRun(this.#store.path, run);
      if (this.#store.options.journal)
        appendExecutions(this.#store.path, [{ ms: monotonicMs(), guest, run, change: "killed" }]);
      return "done";
    } catch (error) {
      return this.#failed(error);
    }
  }

  async close(): Promise<void> {
    await this.#store.settled();
  }

  #stateOf(named: NamedGuest): DeadManObservation["state"] {
    try {
      const domain = find(this.#store.read().domains.values(), named);
      if (domain?.active === undefined) return "off";
      return domain.state === "paused" ? "paused" : "running";
    } catch (error) {
      this.#failed(error);
      return "unknown";
    }
  }

  #failed(error: unknown): "failed" {
    if (!(error instanceof AgentError) && !(error instanceof Error && "syscall" in error)) throw error;
    this.#up = false;
    return "failed";
  }
}

function find(domains: Iterable<EmbeddedDomain>, { guest, uuid }: NamedGuest): EmbeddedDomain | undefined {
  return [...domains].find((domain) => (uuid === "" ? domain.name === guest : domain.uuid === uuid.toLowerCase()));
}
