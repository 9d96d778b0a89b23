import type { RunningAgent } from "@berth/agent/api/running-agent";
import type { AgentEvent } from "@berth/agent/core/events/event-file";
import type { AgentSnapshot } from "@berth/agent/status/agent-snapshot";
import type { AgentLog } from "@berth/runtime/process/agent-log";
import { type RecordedOperations, recordedOperations } from "./recorded-operations.ts";
import { oneHost } from "./snapshot-builder.ts";

export interface FakeAgent extends RunningAgent {
  readonly operated: RecordedOperations["operated"];
  /** Remote commands that were sent, as host, command and operator. */
  readonly ordered: RecordedOperations["ordered"];
  readonly listeners: number;
  emit(event: AgentEvent): void;
  setSnapshot(snapshot: AgentSnapshot): void;
  /** Sets the outcome of subsequent remote commands. */
  setRemoteOutcome(outcome: RecordedOperations["peers"]["outcome"]): void;
  /** Sets the handler for migration calls. Until then, every move needs a reboot. */
  setMoveHandler(handler: RecordedOperations["migration"]["handle"]): void;
}

/** @param stateDir receives the audit trail. By default none is written, as no file can be created under /dev/null. */
export function fakeAgent(initial: () => AgentSnapshot = oneHost, stateDir = "/dev/null"): FakeAgent {
  let replacement: AgentSnapshot | undefined;
  const snapshot = () => replacement ?? initial();
  const events: AgentEvent[] = [];
  const listeners = new Set<(event: AgentEvent) => void>();
  const { operate, operated, ordered, peers, migration } = recordedOperations(snapshot, stateDir);
  const agent: FakeAgent = {
    snapshot,
    operated,
    operate,
    ordered,
    moves: { call: async (host, call, body) => migration.handle(host, call, body) as never },
    reload: async () => snapshot().policy,
    events: (sinceId = 0, sinceMs = 0) => events.filter(({ id, at }) => id > sinceId && Date.parse(at) >= sinceMs),
    onEvent: (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    hook: (guest) =>
      guest === "web1" ? { kind: "allowed" } : { kind: "refused", sentence: `${guest} belongs to h2; start it there` },
    leave: async () => [],
    leaves: false,
    stop: async () => {},
    ended: new Promise(() => {}),
    emit: (event) => {
      events.push(event);
      for (const listener of listeners) listener(event);
    },
    get listeners() {
      return listeners.size;
    },
    setSnapshot: (next) => {
      replacement = next;
    },
    setRemoteOutcome: (outcome) => {
      peers.outcome = outcome;
    },
    setMoveHandler: (handler) => {
      migration.handle = handler;
    },
  };
  return agent;
}

export interface LogLine {
  readonly level: string;
  readonly code: string;
  readonly text: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

export function recordingLog(): { readonly log: AgentLog; readonly lines: LogLine[] } {
  const lines: LogLine[] = [];
  const write =
    (level: string) =>
    (code: string, text: string, fields: Readonly<Record<string, unknown>> = {}) =>
      void lines.push({ level, code, text, fields });
  const log: AgentLog = {
    debug: write("debug"),
    info: write("info"),
    warn: write("warn"),
    error: write("error"),
    child: () => log,
  };
  return { log, lines };
}
