import { reasonOf } from "@berth/runtime/agent-error";
import type { EventLog } from "../core/events/event-log.ts";
import type { ReceiverItem } from "../status/items/site-items.ts";
import { Digest, type DigestState } from "./digest.ts";
import { type Delivery, DeliveryError } from "./http-delivery.ts";
import { type Notification, substitutes } from "./message.ts";
import type { Receiver } from "./receivers.ts";

const retryMs = { first: 10_000, max: 300_000 };

/** One receiver, with what it has been told and when it may be tried again. */
export class Channel {
  receiver: Receiver;
  readonly digest: Digest;
  /** When the next delivery may begin; infinity while one is in progress. */
  nextMs = 0;
  failures = 0;
  #problem: string | null = null;
  #bypass: string | undefined;
  readonly #eventLog: Pick<EventLog, "write">;

  constructor(receiver: Receiver, eventLog: Pick<EventLog, "write">, stored?: DigestState) {
    this.receiver = receiver;
    this.digest = new Digest(stored);
    this.#eventLog = eventLog;
  }

  get item(): ReceiverItem {
    return { kind: this.receiver.kind, target: this.receiver.target, problem: this.#problem };
  }

  /** A refused message would be repeated with all later news, so a shorter one counts as its delivery. */
  async deliver(message: Notification, pauseMs = 0): Promise<boolean> {
    this.nextMs = Number.POSITIVE_INFINITY;
    const error = await this.send(message, ...(this.receiver.kind === "heartbeat" ? [] : substitutes(message)));
    const backOffMs = Math.min(pauseMs || retryMs.max, retryMs.first * 2 ** (this.failures - 1));
    this.nextMs = performance.now() + (error === undefined ? pauseMs : Math.max(backOffMs, error.retryAfterMs));
    return error === undefined;
  }

  /** The operator who asks for a test is also told of a bypass that was reported before. */
  async test(message: Notification): Promise<void> {
    this.#bypass = undefined;
    await this.send(message);
  }

  async send(message: Notification, ...[next, ...rest]: readonly Notification[]): Promise<DeliveryError | undefined> {
    const { kind, target } = this.receiver;
    const error = await this.receiver.send(message).then(
      (delivery) => this.#reportBypass(delivery),
      (cause: unknown) => (cause instanceof DeliveryError ? cause : new DeliveryError(reasonOf(cause))),
    );
    if (error !== undefined && error.message !== this.#problem)
      this.#eventLog.write({
        level: "warning",
        code: "NOTIFY_FAILED",
        text: `${kind} (${target}) failed: ${error.message}`,
      });
    if (error === undefined && kind !== "heartbeat")
      this.#eventLog.write({
        level: "info",
        code: "NOTIFIED",
        text: `sent by ${kind} (${target}): ${message.subject}`,
      });
    this.#problem = error?.message ?? null;
    if (error?.isRefusal && error.retryAfterMs === 0 && next !== undefined) return this.send(next, ...rest);
    this.failures = error === undefined ? 0 : this.failures + 1;
    return error;
  }

  /** A heartbeat would otherwise repeat the warning every minute. */
  #reportBypass({ bypass }: Delivery): undefined {
    const { kind, target } = this.receiver;
    if (bypass !== undefined && bypass !== this.#bypass)
      this.#eventLog.write({
        level: "warning",
        code: "PROXY_BYPASSED",
        text: `${kind} (${target}) was sent directly, because ${bypass}`,
      });
    this.#bypass = bypass;
  }
}
