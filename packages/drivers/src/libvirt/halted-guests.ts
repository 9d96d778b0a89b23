/**
 * Finds the guests that KVM has given up on ("KVM internal error", "entry failed"). Such a guest cannot be resumed, but libvirt calls it paused for an unknown
 * reason, like one that a debugger holds. Only its QEMU can tell the two apart.
 */
import { setTimeout as delay } from "node:timers/promises";
import { connect, type Domain } from "node-libvirt";
import type { DomainWithState } from "./domain-states.ts";

/** The look that first finds such a pause waits so long for QEMU's answer; later looks do not wait. */
const patienceMs = 500;
/** After a question that failed. */
const againMs = 10_000;

interface Verdict {
  isHalted: boolean;
  /** By `performance.now()`. */
  untilMs: number;
}

/** One for each connection. */
export class HaltedGuests {
  readonly #uri: string;
  /** By UUID, for as long as the pause lasts. */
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
      if (verdict === undefined) awaited.push(this.#ask(domain));
      else if (verdict.untilMs < performance.now()) void this.#ask(domain);
    }
    if (awaited.length > 0) await Promise.race([Promise.all(awaited), delay(patienceMs, undefined, { ref: false })]);
    return new Set([...uuids].filter((uuid) => this.#verdicts.get(uuid)?.isHalted));
  }

  /** Its pause is over: the next may have another reason. */
  forget(uuid: string): void {
    this.#verdicts.delete(uuid);
  }

  /** On a connection that nothing else needs, for its QEMU may hang. */
  async #ask(domain: Domain): Promise<void> {
    const verdict = { isHalted: false, untilMs: Number.POSITIVE_INFINITY };
    this.#verdicts.set(domain.uuid, verdict);
    try {
      await using connection = await connect(this.#uri);
      const answer = await connection.monitor.execute(domain, "query-status", undefined, { deadlineMs: againMs });
      verdict.isHalted = (answer as { readonly status?: string }).status === "internal-error";
    } catch {
      verdict.untilMs = performance.now() + againMs;
    }
  }
}
