import { describe, expect, it } from "vitest";
import { text } from "../src/codec.ts";
import { domainLifecycle } from "../src/domain.ts";
import { connect } from "../src/index.ts";
import { eventFrame, goodReply as good, hostname, replyFrame, ScriptedServer } from "./scripted-server.ts";

const domain = { name: "web1", uuid: "6695eb01-f6a4-8304-79aa-97f2502e193f", id: 7 };

describe("events", () => {
  const register = domainLifecycle.register;
  const started = { callbackId: 5, domain, event: 2, detail: 0 };

  it("reach their listener even if they arrive before the registration reply", async () => {
    await using server = await ScriptedServer.start((call, peer) => {
      const event = eventFrame(domainLifecycle.number, domainLifecycle.message, started);
      peer.socket.write(Buffer.concat([event, replyFrame(call.header, register.result, 5), event]));
    });
    await using connection = await connect(server.uri);
    const seen: unknown[] = [];
    await connection.domains.onLifecycle((event) => seen.push(event));
    await expect.poll(() => seen).toHaveLength(2);
    expect(seen[0]).toEqual({ domain, event: "started", detail: "booted" });
  });

  it("keep the socket of a closed connection open until the daemon has answered its calls", async () => {
    await using server = await ScriptedServer.start(() => {});
    const connection = await connect(server.uri);
    const calls = Promise.allSettled([connection.domains.onLifecycle(() => {}), connection.host.hostname()]);
    await connection.close();
    expect(await calls).toMatchObject(Array(2).fill({ reason: { code: "CONNECTION_CLOSED" } }));

    const { peer } = server;
    // These round trips give the server the time to notice a disconnection.
    await (await connect(server.uri)).close();
    expect(peer.socket.readableEnded).toBe(false);
    for (const call of peer.calls) peer.socket.write(good(call));
    await expect.poll(() => peer.socket.readableEnded).toBe(true);
  });

  it("are dropped if they have no subscriber, or after unsubscribing", async () => {
    await using server = await ScriptedServer.start((call, peer) => {
      if (call.header.procedure === register.number) peer.reply(call, register.result, 5);
      else if (call.header.procedure === hostname.number) peer.socket.write(good(call));
      else peer.reply(call, domainLifecycle.deregister.result, undefined);
    });
    await using connection = await connect(server.uri);
    const seen: unknown[] = [];
    const subscription = await connection.domains.onLifecycle((event) => seen.push(event));
    server.peer.event(domainLifecycle.number, domainLifecycle.message, { ...started, callbackId: 6 });
    server.peer.event(999, text, "an event of the future");
    await subscription.unsubscribe();
    await subscription.unsubscribe();
    server.peer.event(domainLifecycle.number, domainLifecycle.message, started);
    await expect(connection.host.hostname()).resolves.toBe("h1");
    expect(seen).toEqual([]);
    expect(
      server.peer.calls.filter(({ header }) => header.procedure === domainLifecycle.deregister.number),
    ).toHaveLength(1);
  });

  it("from a newer libvirt are reported as unknown", async () => {
    await using server = await ScriptedServer.start((call, peer) => peer.reply(call, register.result, 5));
    await using connection = await connect(server.uri);
    const seen: unknown[] = [];
    await connection.domains.onLifecycle((event) => seen.push(event));
    server.peer.event(domainLifecycle.number, domainLifecycle.message, { ...started, event: 99 });
    server.peer.event(domainLifecycle.number, domainLifecycle.message, { ...started, detail: 99 });
    await expect.poll(() => seen).toHaveLength(2);
    expect(seen).toEqual([
      { domain, event: "unknown", detail: "unknown" },
      { domain, event: "started", detail: "unknown" },
    ]);
  });

  it("end the connection if they are malformed, so that none is missed silently", async () => {
    await using server = await ScriptedServer.start((call, peer) => peer.reply(call, register.result, 5));
    await using connection = await connect(server.uri);
    await connection.domains.onLifecycle(() => {});
    server.peer.event(domainLifecycle.number, text, "no event at all");
    await expect(connection.closed).resolves.toMatchObject({ code: "DECODE" });
  });
});

describe("separate events", () => {
  const { register, number, message } = domainLifecycle;
  const startServer = () =>
    ScriptedServer.start((call, peer) => {
      if (call.header.procedure === register.number) peer.reply(call, register.result, 5);
      else peer.socket.write(good(call));
    });

  it("share one socket that carries no other call", async () => {
    await using server = await startServer();
    const connection = await connect(server.uri, { separateEvents: true });
    const seen: unknown[] = [];
    const { domains, host } = connection;
    await Promise.all([domains.onLifecycle((event) => seen.push(event)), domains.onReboot(() => {}), host.hostname()]);
    expect(server.peers.map(({ calls }) => calls.map(({ header }) => header.procedure))).toEqual([
      [hostname.number],
      [register.number, register.number],
    ]);
    server.peer.event(number, message, { callbackId: 5, domain, event: 2, detail: 0 });
    await expect.poll(() => seen).toEqual([{ domain, event: "started", detail: "booted" }]);
    await connection.close();
    expect(await connection.closed).toBeUndefined();
    await expect.poll(() => server.peers.map(({ socket }) => socket.destroyed)).toEqual([true, true]);
  });

  it("end their socket without a call, during which libvirtd 9 could crash", async () => {
    await using server = await startServer();
    const connection = await connect(server.uri, { separateEvents: true });
    await connection.domains.onLifecycle(() => {});
    await connection.close();
    await expect.poll(() => server.peers.map(({ socket }) => socket.destroyed)).toEqual([true, true]);
    expect(server.peers.map(({ wasAskedToClose }) => wasAskedToClose)).toEqual([true, false]);
  });

  it.each([0, 1])("end with the whole connection if socket %i is lost", async (index) => {
    await using server = await startServer();
    const connection = await connect(server.uri, { separateEvents: true });
    await connection.domains.onLifecycle(() => {});
    server.peers[index]?.socket.destroy();
    expect(await connection.closed).toMatchObject({ code: "CONNECTION_LOST" });
    await expect.poll(() => server.peers.map(({ socket }) => socket.destroyed)).toEqual([true, true]);
  });
});
