/**
 * Where the small machines of one host put what is to be done. It keeps the order of `ready.ts`: every record of a batch
 * becomes durable before anything is sent, every send precedes every act.
 */
import type { ExtenderCommand } from "./lease-extender/types.ts";
import type { Message } from "./messages.ts";
import type { Action, DeadManFeed, LogEvent, Ready, Send } from "./ready.ts";
import type { DurableRecord } from "./records.ts";
import type { Rules } from "./rules.ts";
import type { HostId } from "./types.ts";

type ActRequest = Action extends infer A ? (A extends Action ? Omit<A, "id"> : never) : never;

/** What has become ready during a step. */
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

  /** Numbers the act and returns it, so that its end can be recognised. */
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

  /** The batch so far; the outbox is empty afterwards. */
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
