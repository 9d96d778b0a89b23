import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { RunningAgent } from "@berth/agent/api/running-agent";
import { startApi } from "@berth/agent/api/start-api";
import type { AgentEvent } from "@berth/agent/core/events/event-file";
import type { AgentSnapshot } from "@berth/agent/status/agent-snapshot";
import { onTestFinished } from "vitest";
import { type RecordedOperations, recordedOperations } from "../../../../test/support/recorded-operations.ts";
import { fleetEvents, fleetSnapshot } from "./fleet-fixture.ts";

export interface FakeAgent {
  readonly socketPath: string;
  readonly operated: RecordedOperations["operated"];
  /** Remote commands that were sent, as host, command and operator. */
  readonly ordered: RecordedOperations["ordered"];
  /** Sets the outcome of subsequent remote commands. */
  setRemoteOutcome(outcome: RecordedOperations["peers"]["outcome"]): void;
  /** Sets the handler for migration calls. Until then, the agent does not support live migration. */
  setMoveHandler(handler: (host: string) => object): void;
  setSnapshot(snapshot: AgentSnapshot): void;
  emitEvent(event: AgentEvent): void;
  close(): Promise<void>;
}

const silent = { debug() {}, info() {}, warn() {}, error() {}, child: () => silent };

async function serveFleet(socketPath: string): Promise<FakeAgent> {
  let snapshot = fleetSnapshot();
  const events = [...fleetEvents];
  const listeners = new Set<(event: AgentEvent) => void>();
  const { operate, operated, ordered, peers } = recordedOperations(() => snapshot, dirname(socketPath));
  const agent: RunningAgent = {
    snapshot: () => snapshot,
    operate,
    reload: async () => snapshot.policy,
    events: (sinceId = 0, sinceMs = 0) => events.filter(({ id, at }) => id > sinceId && Date.parse(at) >= sinceMs),
    onEvent: (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    hook: () => ({ kind: "allowed" }),
    leave: () => {},
    leaves: false,
    stop: async () => {},
    ended: new Promise(() => {}),
  };
  const api = await startApi({
    agent,
    config: { socketPath, socketGroup: "", httpListen: "", httpNames: [] },
    log: silent,
  });
  return {
    socketPath,
    operated,
    ordered,
    setRemoteOutcome: (outcome) => {
      peers.outcome = outcome;
    },
    setMoveHandler: (handler) => void Object.assign(agent, { moves: { ask: async (host: string) => handler(host) } }),
    setSnapshot: (next) => {
      snapshot = next;
    },
    emitEvent: (event) => {
      events.push(event);
      for (const listener of listeners) listener(event);
    },
    close: () => api.close(),
  };
}

export interface FakeFleet {
  readonly directory: string;
  readonly agent: FakeAgent;
}

export async function startFakeFleet(): Promise<FakeFleet> {
  const directory = mkdtempSync(join(tmpdir(), "berth-shown-"));
  const agent = await serveFleet(join(directory, "agent.sock"));
  onTestFinished(async () => {
    await agent.close();
    rmSync(directory, { recursive: true, maxRetries: 3 });
  });
  return { directory, agent };
}
