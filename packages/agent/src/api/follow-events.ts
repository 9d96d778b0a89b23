import type { ServerResponse } from "node:http";
import { redactJson } from "@berth/model";
import type { AgentEvent } from "../core/events/event-file.ts";
import { type EventsQuery, matchesQuery } from "./event-query.ts";
import type { RunningAgent } from "./running-agent.ts";

const waitingBytesMax = 1_048_576;
/** Interval between empty keep-alive lines, which let each side notice that the other is gone. */
const keepAliveMs = 5_000;
/** Keep-alive intervals that a client may go without reading before it is disconnected (one minute). */
const stalledMax = 12;

/** Streams NDJSON, backlog first. A client that stops reading is disconnected and can resume from its last event id. */
export function followEvents(agent: RunningAgent, query: EventsQuery, response: ServerResponse): void {
  response.writeHead(200, { "content-type": "application/x-ndjson; charset=utf-8", "cache-control": "no-store" });
  response.flushHeaders();
  const waiting = agent.events(query.sinceId, query.sinceMs).filter((event) => matchesQuery(event, query));
  let next = 0;
  let isFull = false;
  let queuedBytes = 0;
  let stalled = 0;
  const flush = (): void => {
    isFull = false;
    stalled = 0;
    for (; next < waiting.length && !isFull; next += 1) isFull = !response.write(lineOf(waiting[next]));
    if (isFull) {
      response.once("drain", flush);
      return;
    }
    waiting.length = 0;
    next = 0;
    queuedBytes = 0;
  };
  const stop = agent.onEvent((event) => {
    if (!matchesQuery(event, query)) return;
    waiting.push(event);
    if (!isFull) return flush();
    queuedBytes += lineOf(event).length;
    if (queuedBytes > waitingBytesMax) response.destroy();
  });
  const keepAlive = setInterval(() => {
    stalled = isFull ? stalled + 1 : 0;
    if (!isFull) response.write("\n");
    else if (stalled > stalledMax) response.destroy();
  }, keepAliveMs);
  response.on("close", () => {
    clearInterval(keepAlive);
    stop();
  });
  flush();
}

function lineOf(event: AgentEvent | undefined): string {
  return `${redactJson(JSON.stringify(event))}\n`;
}
