/**
 * Collects the output of a host's state machines in the order of `ready.ts`: all records of a batch become durable
 * before anything is sent, and all sends precede all actions.
 */
import type { ExtenderCommand } from "./lease-extender/types.ts";
import type { Message } from "./messages.ts";
import type { Action, DeadManFeed, LogEvent, Ready, Send } from "./ready.ts";
import type { DurableRecord } from "./records.ts";
import type { Rules } from "./rules.ts";
import type { HostId } from "./types.ts";

type ActRequest = Action extends infer A ? (A extends Action ? Omit<A, "id"> : never) : never;

/** Accumulates the next batch. */
export class Outbox {
  readonly #rules: Rules;
  #persist: DurableRecord[] = [];
  #send: Send[] = [];
  #act: Action[] = [];
  #notes: LogEvent[] = [];
  #feed: DeadManFeed | undefined;
  #keeper: ExtenderCommand[] | undefined;
  #nextAct = 1;

  constructor(components: { readonly rules: Rules }) {
    this.#rules = components.rules;
  }

  persist(record: DurableRecord): void {
    if (this.#rules.isDurable(record)) this.#persist.push(record);
  }

  send(to: HostId | "*", message: Message): void {
    this.#send.push({ to, message });
  }

  /** Assigns an id to the action and returns the action, so that its completion can be matched to it. */
  act(request: ActRequest): Action {
    const act = { ...request, id: this.#nextAct++ } as Action;
    this.#act.push(act);
    return act;
  }

  note(note: LogEvent): void {
    this.#notes.push(note);
  }

  feed(feed: DeadManFeed): void {
    this.#feed = feed;
  }

  order(order: ExtenderCommand): void {
    this.#keeper ??= [];
    this.#keeper.push(order);
  }

  /** Returns the batch and empties the outbox. */
  take(nextWakeMs: number | undefined): Ready {
    const ready: Ready = {
      persist: this.#persist,
      feed: this.#feed,
      send: this.#send,
      act: this.#act,
      keeper: this.#keeper,
      notes: this.#notes,
      nextWakeMs,
    };
    this.#persist = [];
    this.#send = [];
    this.#act = [];
    this.#notes = [];
    this.#feed = undefined;
    this.#keeper = undefined;
    return ready;
  }
}
