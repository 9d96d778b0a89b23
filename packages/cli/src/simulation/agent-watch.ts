/** Polls one agent for its state and events. An unresponsive agent is expected in a simulation and is not an error. */

import type { AgentClient } from "@berth/agent/api/client";
import { monotonicMs } from "@berth/drivers/embedded/index";
import { AgentError } from "@berth/runtime/agent-error";
import type { AgentWord } from "./simulation-status.ts";

export interface AgentTold {
  readonly at: string;
  readonly level: string;
  readonly code: string;
  readonly text: string;
  readonly guest?: string;
}

/** Promised states in which a guest runs on a host that has the required class. */
const runs: ReadonlySet<string> = new Set(["create", "running"]);

export class AgentWatch {
  readonly #client: AgentClient;
  readonly #onEvent: (event: AgentTold) => void;
  #word: (Omit<AgentWord, "ageMs"> & { readonly atMs: number }) | undefined;
  #asking = false;
  #lastId = 0;

  constructor(components: { readonly client: AgentClient; readonly onEvent: (event: AgentTold) => void }) {
    this.#client = components.client;
    this.#onEvent = components.onEvent;
  }

  /** Starts a poll, unless the previous one is still in progress. */
  ask(): void {
    if (this.#asking) return;
    this.#asking = true;
    void this.#ask().finally(() => {
      this.#asking = false;
    });
  }

  /** The agent's last report. Its remaining lease time keeps counting down while the agent is unresponsive. */
  get word(): AgentWord | undefined {
    if (this.#word === undefined) return undefined;
    const { atMs, ...word } = this.#word;
    const ageMs = monotonicMs() - atMs;
    return { ...word, ageMs, leaseRemainingMs: Math.max(0, word.leaseRemainingMs - ageMs) };
  }

  /** Discards the last report, which is invalid after a power cut. */
  forget(): void {
    this.#word = undefined;
  }

  async #ask(): Promise<void> {
    try {
      const { claims, peers, degraded, self, policy } = await this.#client.snapshot();
      const guests = policy.promises.filter(({ kind }) => kind === "guest");
      this.#word = {
        atMs: monotonicMs(),
        leaseRemainingMs: claims.leaseRemainingMs,
        voter: claims.config.voters.some(({ host }) => host === self),
        config: { number: claims.config.number, profile: claims.config.profile.name },
        hears: peers.filter(({ state }) => state === "up").map(({ member }) => member.hostId),
        degraded,
        promised: guests.map(({ name }) => name),
        wanted: guests.filter(({ state, hostHolds }) => hostHolds && runs.has(state)).map(({ name }) => name),
      };
      await this.#askEvents();
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
    }
  }

  /** Fetches new events. Event ids keep increasing across agent restarts. */
  async #askEvents(): Promise<void> {
    const { items } = await this.#client.events({ sinceId: this.#lastId });
    for (const event of items) {
      this.#lastId = Math.max(this.#lastId, event.id);
      this.#onEvent(event);
    }
  }
}
