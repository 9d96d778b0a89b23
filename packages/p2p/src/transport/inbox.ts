/**
 * Prioritizes the delivery of received messages to the protocol.
 *
 * A late renewal can cost a lease. Late gossip is harmless and digests repair its loss, and a ballot's request is
 * retransmitted. During large changes these two kinds are nearly all the work, so they are queued to keep each event
 * loop iteration short. A retransmission is dropped while its original is still waiting.
 */
import { type HostId, type Message, requestKey } from "@berth/claims";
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
    const id = requestKey(from, message);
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
