import type { OperationRequest } from "@berth/agent/operations/check-request";
import { Operations } from "@berth/agent/operations/operations";
import { bootPlan } from "@berth/agent/operations/plan-moves";
import type { AgentSnapshot } from "@berth/agent/status/agent-snapshot";
import type { OperatorCommand } from "@berth/claims";

/** Answers migration calls as an owner whose guests can move only with a reboot. */
function withoutLiveMigration(from: string, call: string, body: object): unknown {
  if (call === "plan") return bootPlan({ ...(body as { guest: string }), from }, "its disk is local", null);
  return call === "listMoves" ? { items: [] } : {};
}

/** The real handling of operator commands, with a fake protocol and fake peers that only record what they receive. */
export function recordedOperations(snapshot: () => AgentSnapshot, stateDir: string) {
  const operated: OperatorCommand[] = [];
  const ordered: Parameters<Operations["remoteCommands"]["send"]>[] = [];
  const migration = { handle: withoutLiveMigration };
  const operations = new Operations(
    {
      home: {
        get self() {
          return snapshot().self;
        },
        stateDir,
      },
      agent: { remoteOrders: true },
      network: {
        sendNotice: () => ({ kind: "queued" }),
        broadcastNotice: () => {},
        members: () => [],
        onNotice: () => () => {},
      },
      ownership: { stops: () => ({}) },
      hypervisors: { of: async () => ({}) },
      startCheck: { accept: () => {} },
      eventLog: { write: () => {} },
      protocol: {
        handle: (event) => event.kind === "operator" && operated.push(event.command),
        stored: async () => true,
      },
      rpc: { call: async (host, call, body) => migration.handle(host, call, body) as never, register: () => {} },
      moves: {
        departures: {
          requests: {
            start: (body) => void migration.handle(snapshot().self, "startMoves", body),
            cancel: (guest) => void migration.handle(snapshot().self, "cancelMove", { guest }),
            cancelDrain: () => {},
          },
        },
      },
    },
    { snapshot },
  );
  const peers = { outcome: { kind: "taken" } as Awaited<ReturnType<Operations["remoteCommands"]["send"]>> };
  operations.remoteCommands.send = async (...sent) => {
    ordered.push(sent);
    return peers.outcome;
  };
  return { operate: (request: OperationRequest) => operations.submit(request), operated, ordered, peers, migration };
}

export type RecordedOperations = ReturnType<typeof recordedOperations>;
