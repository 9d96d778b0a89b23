import type { AgentClient } from "@berth/agent/api/client";
import type { GuestItem } from "@berth/agent/status/items/status-items";

/** Caches the fleet's guest list. A command on many guests would otherwise fetch all guests several times for each. */
export class GuestListing {
  readonly client: AgentClient;
  #fetched: { readonly copies: ReadonlyMap<string, readonly GuestItem[]>; readonly atMs: number } | undefined;

  constructor(client: AgentClient) {
    this.client = client;
  }

  async copiesOf(guest: string): Promise<readonly GuestItem[]> {
    if (this.#fetched === undefined) {
      const { items } = await this.client.list("guests");
      this.#fetched = { copies: Map.groupBy(items, ({ name }) => name), atMs: performance.now() };
    }
    return this.#fetched.copies.get(guest) ?? [];
  }

  get ageSeconds(): number {
    return this.#fetched === undefined ? 0 : (performance.now() - this.#fetched.atMs) / 1_000;
  }

  /** Must be called after each change, and before each repeated poll. */
  invalidate(): void {
    this.#fetched = undefined;
  }
}
