import { describe, expect, it } from "vitest";
import { hostProcedures } from "../src/host.ts";
import { type Connection, keepConnected, type LibvirtError } from "../src/index.ts";
import { type Script, ScriptedServer } from "./scripted-server.ts";

const script: Script = (call, peer) => peer.reply(call, hostProcedures.hostname.result, "h1");
const quick = { delayMinimumMs: 1, delayMaximumMs: 4, random: () => 1 };

describe("keepConnected", () => {
  it("connects once the daemon is up, and reconnects after a restart", async () => {
    await using server = await ScriptedServer.start(script);
    await server.close();
    const connected: Connection[] = [];
    await using keeper = keepConnected(server.uri, {
      ...quick,
      onConnected: (connection) => connected.push(connection),
    });
    expect(keeper.current).toBeUndefined();
    const waiting = keeper.connection();
    await server.listen();
    const first = await waiting;
    await expect(first.host.hostname()).resolves.toBe("h1");
    expect(await keeper.connection()).toBe(first);

    await server.close();
    await expect(first.closed).resolves.toMatchObject({ code: "CONNECTION_LOST" });
    await server.listen();
    await expect.poll(() => connected).toHaveLength(2);
    await expect((await keeper.connection()).host.hostname()).resolves.toBe("h1");
    expect(keeper.current).toBe(connected[1]);
  });

  it("fails a call that was in flight when the daemon stopped, without retrying it", async () => {
    await using server = await ScriptedServer.start(() => {});
    await using keeper = keepConnected(server.uri, quick);
    const call = (await keeper.connection()).host.hostname();
    const outcome = expect(call).rejects.toMatchObject({ code: "CONNECTION_LOST", sent: true });
    await expect.poll(() => server.peer.calls).toHaveLength(1);
    await server.close();
    await outcome;
    await server.listen();
    await expect.poll(() => server.peers).toHaveLength(2);
    expect(server.peer.calls).toEqual([]);
  });

  it("doubles the delay after each failure up to the maximum, with jitter", async () => {
    await using server = await ScriptedServer.start(script);
    await server.close();
    const waits = async (random: () => number) => {
      const seen: number[] = [];
      const errors: LibvirtError[] = [];
      await using keeper = keepConnected(server.uri, {
        delayMinimumMs: 2,
        delayMaximumMs: 16,
        random,
        onLost: (error, retryInMs) => {
          seen.push(retryInMs);
          errors.push(error);
        },
      });
      await expect.poll(() => seen.length).toBeGreaterThanOrEqual(6);
      expect(keeper.current).toBeUndefined();
      expect(errors[0]).toMatchObject({ code: "CONNECT_FAILED" });
      return seen.slice(0, 6);
    };
    expect(await waits(() => 1)).toEqual([2, 4, 8, 16, 16, 16]);
    expect(await waits(() => 0)).toEqual([1, 2, 4, 8, 8, 8]);
  });

  it("also backs off if each connection succeeds but ends immediately", async () => {
    const seen: number[] = [];
    await using server = await ScriptedServer.start(script);
    await using _keeper = keepConnected(server.uri, {
      ...quick,
      delayMaximumMs: 1_000,
      onConnected: () => server.peer.socket.destroy(),
      onLost: (_error, retryInMs) => seen.push(retryInMs),
    });
    await expect.poll(() => seen.length).toBeGreaterThanOrEqual(4);
    expect(seen.slice(0, 4)).toEqual([1, 2, 4, 8]);
  });

  it("reconnects if the user closes the current connection", async () => {
    await using server = await ScriptedServer.start(script);
    await using keeper = keepConnected(server.uri, quick);
    const first = await keeper.connection();
    await first.close();
    await expect.poll(() => keeper.current).toBeDefined();
    expect(keeper.current).not.toBe(first);
  });

  it("rejects waiting callers on close, timeout or abort", async () => {
    await using server = await ScriptedServer.start(script);
    await server.close();
    const keeper = keepConnected(server.uri, quick);
    const waiting = expect(keeper.connection()).rejects.toMatchObject({ code: "CONNECTION_CLOSED" });
    await expect(keeper.connection({ deadlineMs: 5 })).rejects.toMatchObject({ code: "DEADLINE" });
    await expect(keeper.connection({ signal: AbortSignal.abort() })).rejects.toMatchObject({ code: "ABORTED" });
    await keeper.close();
    await waiting;
    await expect(keeper.connection()).rejects.toMatchObject({ code: "CONNECTION_CLOSED" });
  });

  it("closes the open connection on close", async () => {
    await using server = await ScriptedServer.start(script);
    const keeper = keepConnected(server.uri, quick);
    const connection = await keeper.connection();
    await keeper.close();
    await expect(connection.closed).resolves.toBeUndefined();
    expect(keeper.current).toBeUndefined();
    expect(server.peers).toHaveLength(1);
  });

  it("throws synchronously for an invalid URI", () => {
    expect(() => keepConnected("qemu+ssh://h1/system")).toThrow(expect.objectContaining({ code: "INVALID_URI" }));
  });
});
