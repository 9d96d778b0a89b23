import type { AgentNotice } from "@berth/p2p/agent-notice";
import { afterEach, expect, it, vi } from "vitest";
import { createPeerRpc } from "../../src/core/peer-rpc.ts";
import { poolCalls } from "../../src/pools/pool-calls.ts";

afterEach(() => void vi.useRealTimers());

it.each(["createReplica", "extendReplica"] as const)(
  "%s waits for a host that zeroes 3 TiB at 4 MiB/s",
  async (call) => {
    vi.useFakeTimers();
    const sent: AgentNotice[] = [];
    const rpc = createPeerRpc(
      {
        members: () => [],
        onPeerUp: () => () => {},
        self: "h1",
        onPeerDown: () => () => {},
        sendNotice(_host, notice) {
          sent.push(notice);
          return { kind: "queued" };
        },
      },
      poolCalls,
    );
    const answer = rpc.call("h2", call, {} as never);
    vi.advanceTimersByTime((1000 * 3 * 2 ** 20) / 4);
    rpc.handlers["job-answer"]?.("h2", { ...sent[0], kind: "job-answer", body: {} } as never);
    await expect(answer).resolves.toEqual({});
  },
);
