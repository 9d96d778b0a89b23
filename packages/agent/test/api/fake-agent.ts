import type { AgentLog } from "@berth/runtime/process/agent-log";
import { type RecordedOperations, recordedOperations } from "../../../../test/support/recorded-operations.ts";
import type { RunningAgent } from "../../src/api/running-agent.ts";
import type { AgentEvent } from "../../src/core/events/event-file.ts";
import type { AgentSnapshot } from "../../src/status/agent-snapshot.ts";

export interface FakeAgent extends RunningAgent {
  readonly operated: RecordedOperations["operated"];
  readonly ordered: RecordedOperations["ordered"];
  emit(event: AgentEvent): void;
  readonly listeners: number;
}

export function oneHost(change: Partial<AgentSnapshot> = {}): AgentSnapshot {
  const profile = { name: "lan", renewMs: 1000, fenceMs: 4000, killMs: 500, stopMs: 1000, watchdogMs: 0, rho: 0.01 };
  const claim = { owner: "h1", inc: 1, epoch: 1, runId: "h1/1/1" };
  return {
    fleet: "shop",
    self: "h1",
    release: "0.1.0",
    wallClockMs: Date.UTC(2026, 4, 17, 12),
    upMs: 60_000,
    claims: {
      config: {
        number: 1,
        voters: [{ voter: "disk-h1", host: "h1" }],
        profile: { ...profile, pollMs: 50, clockResolutionMs: 10 },
      },
      inc: 1,
      life: 1,
      leaseRemainingMs: 3_400,
      votersHeard: 1,
      votersNeeded: 1,
      guests: [{ guest: "web1", phase: "running", owned: true, claim, reason: "owned and running here" }],
    },
    policy: {
      generation: 3,
      digest: "abc",
      files: [],
      promises: [],
      guarded: [],
      classes: new Set(["any"]),
      diagnostics: [],
      bad: false,
    },
    deadMan: { sign: "alive" },
    degraded: [],
    members: { fleet: "shop", number: 1, fleetKey: "k", rotations: [], members: [], signature: "s" },
    peers: [],
    counters: { received: 4, "bad-proof": 2 } as AgentSnapshot["counters"],
    facts: new Map(),
    gossip: [],
    observation: {
      ageMs: 100,
      what: {
        domains: [
          {
            name: "web1",
            uuid: "5e1d",
            state: "running",
            persistent: true,
            autostart: false,
            managedSave: false,
            vcpus: { current: 1, maximum: 1 },
            memoryKib: { current: 1024, maximum: 1024 },
          },
        ],
        networks: [],
      },
    },
    acts: [],
    draining: false,
    ...change,
  };
}

export function fakeAgent(snapshot: () => AgentSnapshot = oneHost): FakeAgent {
  const events: AgentEvent[] = [];
  const listeners = new Set<(event: AgentEvent) => void>();
  // No file can be created under /dev/null, so these tests write no audit trail.
  const { operate, operated, ordered } = recordedOperations(snapshot, "/dev/null");
  return {
    snapshot,
    operated,
    operate,
    ordered,
    reload: async () => snapshot().policy,
    events: (sinceId = 0, sinceMs = 0) => events.filter(({ id, at }) => id > sinceId && Date.parse(at) >= sinceMs),
    onEvent: (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    hook: (guest) =>
      guest === "web1" ? { kind: "allowed" } : { kind: "refused", sentence: `${guest} belongs to h2; start it there` },
    leave: () => {},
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
  };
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
