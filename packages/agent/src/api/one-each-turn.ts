/** So that no number of readers keeps the agent from its lease: whatever they ask, the rest of the agent has its turn between two answers. */
import type { IncomingMessage, ServerResponse } from "node:http";

/** Answers one request. */
export type Answering = (request: IncomingMessage, response: ServerResponse) => void;

/**
 * @returns what lets handlers answer one reader in each turn of the event loop, all of them together. A POST goes first: libvirt's hook and
 *   operators wait for no page
 */
export function oneEachTurn(): (answering: Answering) => Answering {
  let last: Promise<unknown> = Promise.resolve();
  return (answering) => (request, response) => {
    if (request.method === "POST") return answering(request, response);
    last = last.then(() => new Promise(setImmediate));
    void last.then(() => answering(request, response));
  };
}
