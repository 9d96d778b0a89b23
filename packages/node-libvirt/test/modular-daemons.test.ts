/** The error that `virtqemud` 11.3 returns permanently on a connection after a secondary daemon has restarted. */
import { expect, test, vi } from "vitest";
import { type Connection, connect } from "../src/connection.ts";
import { domainStateReason } from "../src/domain-state.ts";
import { networkLifecycle, networkProcedures } from "../src/network.ts";
import { hostname, type Peer, ScriptedServer } from "./scripted-server.ts";

const socketClosed = { code: 1, domain: 7, message: "internal error: client socket is closed" };
const network = { name: "lan", uuid: "11111111-2222-3333-4444-555555555555" };

async function startVirtqemud() {
  const broken = new Set<Peer>();
  const state = { refusal: undefined as typeof socketClosed | undefined };
  const server = await ScriptedServer.start((call, peer) => {
    const { procedure } = call.header;
    if (procedure === hostname.number) peer.reply(call, hostname.result, "h1");
    else if (broken.has(peer)) peer.refuse(call, socketClosed);
    else if (state.refusal !== undefined) peer.refuse(call, state.refusal);
    else if (procedure === networkLifecycle.register.number) peer.reply(call, networkLifecycle.register.result, 1);
    // Empty lists of all types have the same encoding.
    else peer.reply(call, networkProcedures.list.result, []);
  });
  const restart = () => {
    for (const peer of server.peers) broken.add(peer);
  };
  const open = () => server.peers.filter(({ socket }) => !socket.destroyed).length;
  return { server, state, restart, open, [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
}

test.each([
  ["virtnetworkd", ({ networks }: Connection) => networks.list()],
  ["virtstoraged", ({ pools }: Connection) => pools.list()],
  ["virtsecretd", ({ secrets }: Connection) => secrets.list()],
])("calls succeed after restarts of %s, without leaking sockets", async (_daemon, list) => {
  await using daemon = await startVirtqemud();
  const connection = await connect(daemon.server.uri);
  for (let restarts = 1; restarts <= 3; restarts += 1) {
    daemon.restart();
    expect(await Promise.all(Array.from({ length: 8 }, () => list(connection)))).toEqual(Array(8).fill([]));
    expect(daemon.server.peers).toHaveLength(1 + restarts);
    await expect.poll(daemon.open).toBe(2);
  }
  expect(await connection.host.hostname()).toBe("h1");
  expect(daemon.server.peers[0]?.calls.at(-1)?.header.procedure).toBe(hostname.number);
  await connection.close();
  await expect.poll(daemon.open).toBe(0);
});

test.each([false, true])("network events resume after a slow restart (separate socket: %s)", async (separateEvents) => {
  await using daemon = await startVirtqemud();
  await using connection = await connect(daemon.server.uri, { separateEvents });
  const [listener, onGap] = [vi.fn(), vi.fn()];
  await connection.networks.onLifecycle(listener, undefined, onGap);
  daemon.restart();
  daemon.state.refusal = { code: 38, domain: 7, message: "Failed to connect socket to 'virtnetworkd-sock'" };
  await expect(connection.networks.list()).rejects.toThrow("Failed to connect");
  daemon.state.refusal = undefined;
  await connection.networks.list();
  expect(onGap).toHaveBeenCalledOnce();
  daemon.server.peer.event(networkLifecycle.number, networkLifecycle.message, {
    callbackId: 1,
    network,
    event: 2,
    detail: 0,
  });
  await expect.poll(() => listener.mock.calls).toMatchObject([[{ network }]]);
});

test("a call that the driver itself rejects is not retried", async () => {
  await using daemon = await startVirtqemud();
  await using connection = await connect(daemon.server.uri);
  daemon.state.refusal = { code: 1, domain: 19, message: "internal error: dnsmasq failed" };
  await expect(connection.networks.list()).rejects.toThrow("dnsmasq");
  expect(daemon.server.peers.flatMap(({ calls }) => calls)).toHaveLength(1);
});

test("names the pause reason api-error from libvirt 9.2", () => {
  expect(domainStateReason(3, 14)).toEqual({ state: "paused", reason: "api-error" });
});
