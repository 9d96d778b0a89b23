/** Collects a batch of output. Its records become durable before anything is sent, and sends precede actions. */

import type { Message } from "../formats/messages.ts";
import type { DurableRecord } from "../formats/records.ts";
import type { Rules } from "../rules/rules.ts";
import type { ExtenderCommand } from "./extender-types.ts";
import type { Action, DeadManFeed, LogEvent, Ready, Send } from "./ready.ts";
import type { HostId } from "./types.ts";

type ActionRequest = Action extends infer A ? (A extends Action ? Omit<A, "id"> : never) : never;

export class Outbox {
  readonly #rules: Rules;
  #persist: DurableRecord[] = [];
  #send: Send[] = [];
  #actions: Action[] = [];
  #logEvents: LogEvent[] = [];
  #feed: DeadManFeed | undefined;
  #extenderCommands: ExtenderCommand[] | undefined;
  #nextActionId = 1;

  constructor(deps: { readonly rules: Rules }) {
    this.#rules = deps.rules;
  }

  persist(record: DurableRecord): void {
    if (this.#rules.isDurable(record)) this.#persist.push(record);
  }

  send(to: HostId | "*", message: Message): void {
    this.#send.push({ to, message });
  }

  addAction(request: ActionRequest): Action {
    const action = { ...request, id: this.#nextActionId++ } as Action;
    this.#actions.push(action);
    return action;
  }

  log(event: LogEvent): void {
    this.#logEvents.push(event);
  }

  feed(feed: DeadManFeed): void {
    this.#feed = feed;
  }

  commandExtender(command: ExtenderCommand): void {
    this.#extenderCommands ??= [];
    this.#extenderCommands.push(command);
  }

  take(nextWakeMs: number | undefined): Ready {
    const ready: Ready = {
      persist: this.#persist,
      feed: this.#feed,
      send: this.#send,
      act: this.#actions,
      keeper: this.#extenderCommands,
      notes: this.#logEvents,
      nextWakeMs,
    };
    this.#persist = [];
    this.#send = [];
    this.#actions = [];
    this.#logEvents = [];
    this.#feed = undefined;
    this.#extenderCommands = undefined;
    return ready;
  }
}
