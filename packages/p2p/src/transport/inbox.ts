/**
 * Prioritizes the delivery of received messages to the protocol.
 *
 * A late renewal can cost a lease. Late gossip is harmless and digests repair its loss, and a claim of many guests is
 * retransmitted. During large changes these two kinds are nearly all the work, so they are queued to keep each event
 * loop iteration short.
 */
import { type HostId, largeRequestFrom, type Message } from "@berth/claims";
import { Listeners } from "../listeners.ts";
import { SlowLane } from "./slow-lane.ts";

export interface InboxDependencies {
  /** Removes gossip entries without a valid signature. Called at delivery, so dropped messages are never verified. */
  readonly checked: (from: HostId, message: Message) => Message;
  readonly onDropped: () => void;
  readonly isLagging: () => boolean;
}

interface ReceivedMessage {
  readonly from: HostId;
  readonly message: Message;
}

export class Inbox {
  readonly listeners = new Listeners<[HostId, Message]>();
  readonly #gossip: SlowLane<ReceivedMessage>;
  readonly #claims: SlowLane<ReceivedMessage & { readonly id: string }>;

  constructor({ checked, onDropped, isLagging }: InboxDependencies) {
    this.#gossip = new SlowLane({
      onDropped,
      isLagging,
      deliver: ({ from, message }) => this.listeners.emitNow(from, checked(from, message)),
    });
    this.#claims = new SlowLane({
      onDropped,
      // Guests wait for these claims, so the queue gets a time slice in every iteration, even when the process lags.
      isLagging: () => false,
      deliver: ({ from, message }) => this.listeners.emitNow(from, message),
    });
  }

  take(from: HostId, message: Message): void {
    const id = largeRequestId(from, message);
    if (message.kind.startsWith("gossip-")) this.#gossip.take({ from, message });
    else if (id === undefined) this.listeners.emit(from, message);
    else if (!this.#claims.has((waiting) => waiting.id === id)) this.#claims.take({ from, message, id });
  }

  stop(): void {
    this.#gossip.stop();
    this.#claims.stop();
    this.listeners.clear();
  }
}

/** Returns an id shared by a request for many registers and its retransmissions, or undefined for any other message. */
function largeRequestId(from: HostId, message: Message): string | undefined {
  if (message.kind !== "prepare" && message.kind !== "accept") return undefined;
  const names = message.kind === "prepare" ? message.guests : message.values.map(({ guest }) => guest);
  if (names.length < largeRequestFrom) return undefined;
  return JSON.stringify([from, message.kind, message.cfg, message.ballot, names]);
}
