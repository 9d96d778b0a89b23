import type { AgentEvent } from "../core/events/event-file.ts";
import { RefusedRequest } from "./api-failure.ts";
import { publicEvent } from "./public-events.ts";
import { publicJob, publicSnapshot } from "./public-snapshot.ts";
import type { RunningAgent } from "./running-agent.ts";

/**
 * The agent as the listener without authentication gets it: read-only, and without the names of operators. Its routes
 * never see the real agent, so they need no care of their own.
 */
export function publicAgent(agent: RunningAgent, self: string): RunningAgent {
  // Events are immutable, and the page groups them again only if their references change.
  const known = new WeakMap<AgentEvent, AgentEvent>();
  const eventOf = (event: AgentEvent): AgentEvent => {
    const found = known.get(event);
    if (found !== undefined) return found;
    const worded = { ...publicEvent(event, self), id: event.id, life: event.life, at: event.at };
    known.set(event, worded);
    return worded;
  };
  const { jobs, details, load, loadSampler } = agent;
  return {
    snapshot: () => publicSnapshot(agent.snapshot()),
    events: (sinceId, sinceMs) => agent.events(sinceId, sinceMs).map(eventOf),
    onEvent: (listener) => agent.onEvent((event) => listener(eventOf(event))),
    ...(jobs && {
      jobs: {
        list: { known: () => jobs.list.known().map(publicJob), recent: refuse },
        get requests() {
          return refuse();
        },
        get signing() {
          return refuse();
        },
      },
    }),
    ...(details && { details }),
    ...(load && { load }),
    ...(loadSampler && { loadSampler }),
    moves: { call: refuse },
    operate: refuse,
    reload: refuse,
    hook: refuse,
    stop: refuse,
    leave: refuse,
    leaves: false,
    ended: agent.ended,
  };
}

function refuse(): never {
  throw new RefusedRequest(403, "NOT_AUTHORISED", "this port is read-only: use the agent's socket");
}
