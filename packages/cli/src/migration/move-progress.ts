import type { AgentClient } from "@berth/agent/api/client";
import type { MoveItem, MovePlan } from "@berth/agent/migration/calls";
import { isSending, isTransferring } from "@berth/agent/status/views/operations";
import { AgentError } from "@berth/runtime/agent-error";
import type { Session } from "../core/session.ts";
import { printable } from "../output/printable.ts";
import type { MoveOptions } from "./move-options.ts";
import { moveDetails } from "./move-views.ts";

/** Interval between progress lines when stderr is not a terminal. */
const logMs = 5_000;

export class MoveProgress {
  readonly #client: AgentClient;
  readonly #session: Session;
  readonly #format: MoveOptions["progress"];
  readonly #lastShown = new Map<string, string>();
  readonly #phases = new Map<string, MoveItem["phase"]>();
  #unconfirmed: readonly string[] = [];
  #drawn = 0;
  #loggedMs = performance.now();

  constructor(client: AgentClient, session: Session, format: MoveOptions["progress"]) {
    this.#client = client;
    this.#session = session;
    this.#format = format;
  }

  async poll(plans: readonly MovePlan[]): Promise<readonly MoveItem[]> {
    const owners = [...new Set(plans.map(({ from }) => from))];
    const lists = await Promise.all(owners.map((from) => this.#client.move(from, "list", {})));
    const planned = new Map(plans.map(({ guest, from }) => [guest, from]));
    const items = lists.flatMap((list) => list.items).filter(({ guest, from }) => planned.get(guest) === from);
    for (const { guest, phase } of items) this.#phases.set(guest, phase);
    if (this.#format === "text") this.#show(items);
    else
      for (const item of items)
        if (this.#isNew(item, JSON.stringify(item))) this.#session.data(`${JSON.stringify(item)}\n`);
    return items;
  }

  /**
   * An unreachable source host is not an error, because a drain survives an agent restart. A source that is only late
   * may still be sending, and a guest in post-copy would not survive its reboot.
   */
  async isSending(plans: readonly MovePlan[]): Promise<boolean> {
    this.#unconfirmed = [];
    try {
      return (await this.poll(plans)).some(isSending);
    } catch (error) {
      if (!(error instanceof AgentError) || error.code !== "AGENT_UNREACHABLE") throw error;
      this.#unconfirmed = plans
        .filter(({ guest, how }) => how === "live" && !["arrived", "boot"].includes(this.#phases.get(guest) ?? ""))
        .map(({ guest }) => guest);
      return error.condition === "RESPONSE_LATE";
    }
  }

  /** The guests whose migration has not been seen to end, if the last `isSending` could not reach their source. */
  get unconfirmed(): readonly string[] {
    return this.#unconfirmed;
  }

  #show(items: readonly MoveItem[]): void {
    const { stderr } = this.#session.terminal;
    if (this.#drawn > 0) stderr.write(`\x1b[${this.#drawn}F\x1b[J`);
    for (const item of items) {
      const text = endText(item);
      if (text !== undefined && this.#isNew(item, text)) this.#session.note(text);
    }
    const lines = items
      .filter(isTransferring)
      .map((item) => printable(`${item.guest} -> ${item.to}: ${moveDetails(item)}`));
    if (stderr.isTerminal) {
      for (const line of lines) this.#session.note(line.slice(0, (stderr.columns || 80) - 1));
      this.#drawn = lines.length;
    } else if (performance.now() - this.#loggedMs >= logMs) {
      for (const line of lines) this.#session.note(line);
      this.#loggedMs = performance.now();
    }
  }

  #isNew({ guest }: MoveItem, text: string): boolean {
    const before = this.#lastShown.get(guest);
    this.#lastShown.set(guest, text);
    return before !== text;
  }
}

function endText(item: MoveItem): string | undefined {
  const { guest, to, phase, reason } = item;
  if (phase === "arrived") return `${guest} migrated live to ${to}. ${moveDetails(item)}`.trimEnd();
  if (phase === "boot")
    return `${guest} was shut down, ${to === null ? "and stays off until a host can run it" : `to restart on ${to}`}.`;
  return phase === "failed" ? `The move of ${guest} failed: ${reason}` : undefined;
}
