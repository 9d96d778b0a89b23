/** Throttles API reads so that they cannot starve lease renewal: the event loop runs between any two responses. */
import type { IncomingMessage, ServerResponse } from "node:http";

export type RequestHandler = (request: IncomingMessage, response: ServerResponse) => void;

/** Serves one read per event loop iteration. POSTs skip the queue, so the hook and commands never wait for a page. */
export function createReadThrottle(): (handler: RequestHandler) => RequestHandler {
  let last: Promise<unknown> = Promise.resolve();
  return (handler) => (request, response) => {
    if (request.method === "POST") return handler(request, response);
    last = last.then(() => new Promise(setImmediate));
    void last.then(() => handler(request, response));
  };
}
