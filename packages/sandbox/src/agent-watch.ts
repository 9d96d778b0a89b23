/** Polls one agent for its state and events. An unresponsive agent is expected in a simulation and is not an error. */

import type { AgentClient } from "@berth/agent/api/client";
import { monotonicMs } from "@berth/drivers/embedded/index";
import { AgentError } from "@berth/runtime/agent-error";
import type { AgentReport } from "./simulation-status.ts";

export interface AgentEvent {
  readonly at: string;
  readonly level: string;
  readonly code: string;
  readonly text: string;
  readonly guest?: string;
}

const runs: ReadonlySet<string> = new Set(["create", "running"]);

export class AgentWatch {
  readonly #client: AgentClient;
  readonly #onEvent: (event: AgentEvent) => void;
  #report: (Omit<AgentReport, "ageMs"> & { readonly atMs: number }) | undefined;
  #isPolling = false;
  #lastId = 0;

  constructor(deps: { readonly client: AgentClient; readonly onEvent: (event: AgentEvent) => void }) {
    this.#client = deps.client;
    this.#onEvent = deps.onEvent;
  }

  /** Starts a poll, unless the previous one is still in progress. */
  poll(): void {
    if (this.#isPolling) return;
    this.#isPolling = true;
    void this.#poll().finally(() => {
      this.#isPolling = false;
    });
  }

  /** The agent's last report. Its remaining lease time keeps counting down while the agent is unresponsive. */
  get report(): AgentReport | undefined {
    if (this.#report === undefined) return undefined;
    const { atMs, ...report } = this.#report;
    const ageMs = monotonicMs() - atMs;
    return { ...report, ageMs, leaseRemainingMs: Math.max(0, report.leaseRemainingMs - ageMs) };
  }

  /** Discards the last report, which is invalid after a power cut. */
  forget(): void {
    this.#report = undefined;
  }

  async #poll(): Promise<void> {
    try {
      const { claims, peers, degraded, self, policy } = await this.#client.snapshot();
      const guests = policy.promises.filter(({ kind }) => kind === "guest");
      this.#report = {
        atMs: monotonicMs(),
        leaseRemainingMs: claims.leaseRemainingMs,
        voter: claims.config.voters.some(({ host }) => host === self),
        config: { number: claims.config.number, profile: claims.config.profile.name },
        hears: peers.filter(({ state }) => state === "up").map(({ member }) => member.hostId),
        degraded,
        promised: guests.map(({ name }) => name),
        wanted: guests.filter(({ state, hostHolds }) => hostHolds && runs.has(state)).map(({ name }) => name),
      };
      await this.#pollEvents();
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
    }
  }

  /** Fetches new events. Event ids keep increasing across agent restarts. */
  async #pollEvents(): Promise<void> {
    const { items } = await this.#client.events({ sinceId: this.#lastId });
    for (const event of items) {
      this.#lastId = Math.max(this.#lastId, event.id);
      this.#onEvent(event);
    }
  }
}
