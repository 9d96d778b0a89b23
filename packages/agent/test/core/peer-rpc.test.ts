import type { AgentNotice } from "@berth/p2p/agent-notice";
import type { PeerDown } from "@berth/p2p/peer-network";
import { noticeSchema } from "@berth/p2p/schemas/notice-schema";
import { protocolFeatures } from "@berth/p2p/transport/protocol-names";
import { AgentError } from "@berth/runtime/agent-error";
import { describe, expect, it } from "vitest";
import { createPeerRpc } from "../../src/core/peer-rpc.ts";
import type { Service } from "../../src/core/service.ts";
import { agentCalls } from "../../src/daemon/agent-calls.ts";
import { loadCalls } from "../../src/load/load-calls.ts";
import { planMoves, startMoves } from "../../src/operations/plan-moves.ts";
import { deliver, peer } from "./host-context.ts";

const id = "0".repeat(32);
const order = { command: { kind: "drain" }, operator: "ann" } as const;
const level5 = protocolFeatures.filter((name) => !name.startsWith("level-"));
const refuse = () => Promise.reject(new AgentError("REFUSED", "it is held", { remedy: "end the hold" }));

/** Two hosts that see each other with `features`. Notices pass through JSON and their schema, as on the wire. */
function connectedPair(features = protocolFeatures) {
  const hosts = new Map<string, Service>();
  const sent: AgentNotice[] = [];
  const downListeners = new Set<(event: PeerDown) => void>();
  const connect = (self: string) => {
    const rpc = createPeerRpc(
      {
        self,
        members: () => ["h1", "h2"].map((host) => peer(host, { features })),
        sendNotice(to, notice) {
          sent.push(notice);
          deliver(hosts.get(to), self, noticeSchema.parse(JSON.parse(JSON.stringify(notice))));
          return { kind: "queued" };
        },
        onPeerUp: () => () => {},
        onPeerDown(listener) {
          downListeners.add(listener);
          return () => downListeners.delete(listener);
        },
      },
      agentCalls,
    );
    hosts.set(self, rpc);
    return rpc;
  };
  const loseH2 = () => {
    for (const listener of downListeners)
      listener({ kind: "down", host: "h2", reason: "closed", heardAgeMs: 0, heardBy: [] });
  };
  return { h1: connect("h1"), h2: connect("h2"), sent, downListeners, loseH2 };
}

describe("a peer's error", () => {
  it.each([
    ["snapshots", { guest: "web1" }, "h2 refused: it is held"],
    ["drop", { id }, "h2 refused: it is held"],
    ["cancel", { id }, "it is held"],
    ["order", order, "it is held"],
  ] as const)("keeps its code and remedy in `%s`", async (call, body, message) => {
    const { h1, h2 } = connectedPair();
    h2.register({ [call]: refuse });
    await expect(h1.call("h2", call, body)).rejects.toMatchObject({ code: "REFUSED", message, remedy: "end the hold" });
  });

  it("does not make a guest restart instead of migrating, although its code is NOT_FOUND", async () => {
    const { h1, h2 } = connectedPair();
    const missing = () => Promise.reject(new AgentError("NOT_FOUND", "no such domain"));
    h2.register({ plan: missing, startMoves: missing });
    const port = {
      operate: async () => {},
      move: (host: string, call: string, body: unknown) =>
        h1.call(host, call === "plan" ? call : "startMoves", body as never) as never,
    };
    const move = { guest: "web1", from: "h2", to: "h1" };
    const plan = { ...move, how: "boot", reason: null, remedy: null, memory_bytes: 0, disk_bytes: 0 } as const;
    await expect(planMoves(port, [move])).rejects.toThrow("h2 refused: no such domain");
    await expect(startMoves(port, [plan], { operator: "ann" })).rejects.toThrow("h2 refused: no such domain");
  });
});

describe("the notice of a call", () => {
  it.each([
    ["listMoves", {}, { kind: "move-call", call: "list", body: {} }, "move-answer"],
    ["hostHas", { kind: "file", name: "/a" }, { kind: "move-call", call: "hostHas" }, "move-answer"],
    ["order", order, { kind: "order", ...order }, "order-answer"],
    ["cancel", { id }, { kind: "job-call", call: "cancel" }, "job-answer"],
  ] as const)("for `%s` depends on the peer's level", async (call, body, oldRequest, oldResponse) => {
    const exchange = async (features: readonly string[]) => {
      const { h1, h2, sent } = connectedPair(features);
      h2.register({ [call]: () => ({ items: [], has: true }) });
      await h1.call("h2", call, body as never);
      return sent;
    };
    expect(await exchange(protocolFeatures)).toMatchObject([{ kind: "job-call", call, body }, { kind: "job-answer" }]);
    for (const features of [level5, []])
      expect(await exchange(features)).toMatchObject([oldRequest, { kind: oldResponse }]);
  });

  it("is `move-call` at level 5 for every call of that level that names its host", () => {
    const { h1, sent } = connectedPair(level5);
    for (const [call, [, , { namesHost }]] of Object.entries(agentCalls)) {
      if (call === "order" || call in loadCalls) continue;
      h1.call("h2", call as never, {} as never).catch(() => {});
      expect(sent.at(-1)?.kind, call).toBe(namesHost ? "move-call" : "job-call");
    }
  });

  it.each([
    ["drop", { id }, { kind: "move-answer", body: null }],
    ["order", order, { kind: "order-answer" }],
  ] as const)("carries only the message of an error in `%s` at level 5", async (call, body, response) => {
    const { h1, h2, sent } = connectedPair(level5);
    h2.register({ [call]: refuse });
    await expect(h1.call("h2", call, body)).rejects.toMatchObject({
      code: "OPERATION_INVALID",
      message: expect.stringContaining("it is held"),
    });
    expect(sent[1]).toEqual({ ...response, id: expect.any(String), refusal: "it is held" });
  });

  it.each([
    ["move-call", "unfinished"],
    ["move-call", "toString"],
    ["job-call", "toString"],
  ] as const)("`%s` does not serve `%s`", async (kind, call) => {
    const { h2, sent } = connectedPair();
    h2.register({ unfinished: () => ({ ids: [] }) });
    deliver(h2, "h1", { kind, id, call, body: {} });
    await expect.poll(() => JSON.stringify(sent)).toContain("CALL_UNKNOWN");
  });
});

describe.each([
  [5, level5],
  [6, protocolFeatures],
])("at level %i", (_level, features) => {
  it("serves the calls of separate services to peers and to the host itself", async () => {
    const { h1, h2 } = connectedPair(features);
    h2.register({ listMoves: () => ({ items: [] }) });
    h2.register({ probePorts: (from) => ({ isProbed: from === "h1", faults: [] }) });
    expect(await h1.call("h2", "listMoves", {})).toEqual({ items: [] });
    expect(await h1.call("h2", "probePorts", {})).toEqual({ isProbed: true, faults: [] });
    expect(await h2.call("h2", "probePorts", {})).toEqual({ isProbed: false, faults: [] });
  });

  it.each([
    ["outcome", { id }, { message: 'h2 refused: its release does not support "outcome"', condition: "CALL_UNKNOWN" }],
    ["drop", { id: "short" }, { message: expect.stringContaining("h2 refused: id: ") }],
    ["listMoves", {}, { message: expect.stringContaining("items: ") }],
  ] as const)("fails an unknown call, or one with an invalid body: `%s`", async (call, body, error) => {
    const { h1, h2 } = connectedPair(features);
    h2.register({ drop: () => ({}), listMoves: () => ({}) as never });
    await expect(h1.call("h2", call, body)).rejects.toMatchObject({ code: "OPERATION_INVALID", ...error });
  });

  it.each(["examine", "prepare", "forgetCheckpoints", "defineCheckpoint", "vote"] as const)(
    "fails `%s` when its peer goes down, without waiting for the timeout",
    async (name) => {
      const { h1, downListeners, loseH2 } = connectedPair(features);
      const call = h1.call("h2", name, {} as never);
      loseH2();
      await expect(call).rejects.toThrow("h2 is not responding");
      expect(downListeners.size).toBe(0);
    },
  );

  it("lets `finish` outlast a lost peer and a stop, which ends a remote command", async () => {
    const { h1, h2, loseH2 } = connectedPair(features);
    const finished = Promise.withResolvers<{ cookie: string }>();
    h2.register({ finish: () => finished.promise, order: () => new Promise(() => {}) });
    const finish = h1.call("h2", "finish", { id, cookie: "", postCopy: false });
    const command = h1.call("h2", "order", order);
    loseH2();
    h1.stop();
    await expect(command).rejects.toMatchObject({ outcome: { kind: "unanswered", reason: "aborted" } });
    finished.resolve({ cookie: "last" });
    expect(await finish).toEqual({ cookie: "last" });
  });
});
