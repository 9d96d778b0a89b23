/**
 * The order in which messages that came reach the protocol.
 *
 * A renewal that is handled late costs a lease. Gossip that is late costs nothing, and digests repair what is lost of it; a claim of many
 * guests is asked for again. When much changes at once those two are nearly all the work, so they wait, and a turn of the event loop stays short.
 */
import { type HostId, largeRequestFrom, type Message } from "@berth/claims";
import { Listeners } from "../listeners.ts";
import { SlowLane } from "./slow-lane.ts";

export interface InboxDependencies {
  /** Gossip without what no origin has signed. Not asked of what was dropped. */
  readonly checked: (from: HostId, message: Message) => Message;
  readonly onDropped: () => void;
  readonly isLagging: () => boolean;
}

interface Letter {
  readonly from: HostId;
  readonly message: Message;
}

export class Inbox {
  readonly listeners = new Listeners<[HostId, Message]>();
  readonly #gossip: SlowLane<Letter>;
  readonly #claims: SlowLane<Letter & { readonly id: string }>;

  constructor({ checked, onDropped, isLagging }: InboxDependencies) {
    this.#gossip = new SlowLane({
      ...{ onDropped, isLagging },
      deliver: ({ from, message }) => this.listeners.emitNow(from, checked(from, message)),
    });
    this.#claims = new SlowLane({
      onDropped,
      // Guests wait for these: every turn has a slice.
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

/** The same for a request for many registers and its repetitions; undefined for any other message. */
function largeRequestId(from: HostId, message: Message): string | undefined {
  if (message.kind !== "prepare" && message.kind !== "accept") return undefined;
  const names = message.kind === "prepare" ? message.guests : message.values.map(({ guest }) => guest);
  if (names.length < largeRequestFrom) return undefined;
  return JSON.stringify([from, message.kind, message.cfg, message.ballot, names]);
}
