import type { PeerDown } from "@berth/p2p/peer-network";
import { expect, test } from "vitest";
import type { CallRequest } from "../../src/migration/calls.ts";
import { createMigrationRpc, type MigrationRpc } from "../../src/migration/migration-rpc.ts";
import { deliver } from "../core/host-context.ts";

const calls = ["prepare", "forgetCheckpoints", "defineCheckpoint"] as const;

test.each(calls)(
  "an unanswered `%s` call fails when its peer goes down, without waiting for the timeout",
  async (name) => {
    const listeners = new Set<(event: PeerDown) => void>();
    const rpc = createMigrationRpc({
      self: "h1",
      sendNotice: () => ({ kind: "queued" }),
      onPeerUp: () => () => {},
      onPeerDown(listener) {
        listeners.add(listener);
        return () => listeners.delete(listener);
      },
    });
    const call = rpc.call("h2", name, {} as CallRequest<typeof name>);
    for (const listener of listeners)
      listener({ kind: "down", host: "h2", reason: "closed", heardAgeMs: 0, heardBy: [] });
    await expect(call).rejects.toThrow("h2 is not responding");
    expect(listeners.size).toBe(0);
  },
);

/** @param call replaces the name of each call in transit, as if another release had sent it */
function connectedPair(call?: string) {
  const hosts = new Map<string, MigrationRpc>();
  const connect = (self: string) => {
    const rpc = createMigrationRpc({
      self,
      sendNotice(to, notice) {
        deliver(hosts.get(to), self, call && notice.kind === "move-call" ? { ...notice, call } : notice);
        return { kind: "queued" };
      },
      onPeerDown: () => () => {},
      onPeerUp: () => () => {},
    });
    hosts.set(self, rpc);
    return rpc;
  };
  return [connect("h1"), connect("h2")] as const;
}

test("calls that separate services registered are served to peers and to the host itself", async () => {
  const [h1, h2] = connectedPair();
  h2.register({ list: () => ({ items: [] }) });
  h2.register({ probePorts: (from) => ({ isProbed: from === "h1", faults: [] }) });
  expect(await h1.call("h2", "list", {})).toEqual({ items: [] });
  expect(await h1.call("h2", "probePorts", {})).toEqual({ isProbed: true, faults: [] });
  expect(await h2.call("h2", "probePorts", {})).toEqual({ isProbed: false, faults: [] });
});

test.each([
  ["toString", {}, 'h2 refused: its release does not support "toString"'],
  ["drop", { id: "short" }, "h2 refused: id: "],
  ["drop", { id: "0".repeat(32) }, "h2 refused: no such migration"],
  ["list", {}, "items: "],
])("an unknown call, an invalid body or a handler's error fails the call: %s %j", async (name, body, message) => {
  const [h1, h2] = connectedPair(name);
  h2.register({ drop: () => Promise.reject(new Error("no such migration")), list: () => ({}) as never });
  const failure = { code: "OPERATION_INVALID", message: expect.stringContaining(message) };
  await expect(h1.call("h2", "list", body as never)).rejects.toMatchObject(failure);
});

test("the condition of an unknown call reaches the caller", async () => {
  const [h1] = connectedPair();
  await expect(h1.call("h2", "list", {})).rejects.toMatchObject({ condition: "CALL_UNKNOWN" });
});
