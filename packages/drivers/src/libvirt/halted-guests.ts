/**
 * Finds guests that KVM has halted ("KVM internal error", "entry failed"). Such a guest cannot be resumed, but libvirt
 * reports it as paused for an unknown reason, like a guest that a debugger has stopped. Only QEMU can distinguish the
 * two.
 */
import { setTimeout as delay } from "node:timers/promises";
import { connect, type Domain } from "node-libvirt";
import type { DomainWithState } from "./domain-states.ts";

/** How long the first poll that finds such a pause waits for QEMU's response. Later polls do not wait. */
const firstQueryWaitMs = 500;
/** Timeout of a status query, and the delay before a failed query is retried. */
const retryMs = 10_000;

interface Verdict {
  isHalted: boolean;
  /** When to query again, by `performance.now()`. */
  untilMs: number;
}

export class HaltedGuests {
  readonly #uri: string;
  /** Results by UUID, kept for as long as the guest stays paused. */
  readonly #verdicts = new Map<string, Verdict>();

  constructor(uri: string) {
    this.#uri = uri;
  }

  async among(states: readonly DomainWithState[]): Promise<ReadonlySet<string>> {
    if (!this.#uri.startsWith("qemu")) return new Set();
    const unclear = states.filter(({ state }) => state?.state === "paused" && state.reason === "unknown");
    const uuids = new Set(unclear.map(({ domain }) => domain.uuid));
    for (const uuid of this.#verdicts.keys()) if (!uuids.has(uuid)) this.forget(uuid);
    const awaited: Promise<void>[] = [];
    for (const { domain } of unclear) {
      const verdict = this.#verdicts.get(domain.uuid);
      if (verdict === undefined) awaited.push(this.#query(domain));
      else if (verdict.untilMs < performance.now()) void this.#query(domain);
    }
    if (awaited.length > 0)
      await Promise.race([Promise.all(awaited), delay(firstQueryWaitMs, undefined, { ref: false })]);
    return new Set([...uuids].filter((uuid) => this.#verdicts.get(uuid)?.isHalted));
  }

  /** Drops a guest's result when its pause ends, because the next pause may have another cause. */
  forget(uuid: string): void {
    this.#verdicts.delete(uuid);
  }

  /** Queries QEMU on a dedicated connection, because QEMU may hang. */
  async #query(domain: Domain): Promise<void> {
    const verdict = { isHalted: false, untilMs: Number.POSITIVE_INFINITY };
    this.#verdicts.set(domain.uuid, verdict);
    try {
      await using connection = await connect(this.#uri);
      const response = await connection.monitor.execute(domain, "query-status", undefined, { deadlineMs: retryMs });
      verdict.isHalted = (response as { readonly status?: string }).status === "internal-error";
    } catch {
      verdict.untilMs = performance.now() + retryMs;
    }
  }
}
