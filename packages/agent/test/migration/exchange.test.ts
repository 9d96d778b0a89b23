import type { PeerDown } from "@berth/p2p/peer-network";
import { expect, test } from "vitest";
import type { CallRequest } from "../../src/migration/calls.ts";
import { type CallHandlers, MigrationRpc } from "../../src/migration/migration-rpc.ts";

const calls = ["prepare", "forgetCheckpoints", "defineCheckpoint"] as const;

test.each(calls)(
  "an unanswered `%s` call fails when its peer goes down, without waiting for the timeout",
  async (name) => {
    const listeners = new Set<(event: PeerDown) => void>();
    const exchange = new MigrationRpc(
      {
        self: "h1",
        sendNotice: () => ({ kind: "queued" }),
        onPeerDown(listener) {
          listeners.add(listener);
          return () => listeners.delete(listener);
        },
      },
      {} as CallHandlers,
    );
    const call = exchange.ask("h2", name, {} as CallRequest<typeof name>);
    for (const listener of listeners)
      listener({ kind: "down", host: "h2", reason: "closed", heardAgeMs: 0, heardBy: [] });
    await expect(call).rejects.toThrow("h2 is not responding");
    expect(listeners.size).toBe(0);
  },
);
