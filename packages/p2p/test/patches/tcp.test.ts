import { once } from "node:events";
import { connect } from "node:net";
import type { MultiaddrConnection } from "@libp2p/interface";
import { tcp } from "@libp2p/tcp";
import { createLibp2p } from "libp2p";
import { expect, it, onTestFinished } from "vitest";
import { bytesRead } from "../../src/patches/tcp.ts";

it("counts the bytes that an inbound connection has received before its handshake", async () => {
  const accepted = Promise.withResolvers<MultiaddrConnection>();
  const denyInboundConnection = (connection: MultiaddrConnection) => {
    accepted.resolve(connection);
    return false;
  };
  const node = await createLibp2p({
    addresses: { listen: ["/ip4/127.0.0.1/tcp/0"] },
    transports: [tcp()],
    connectionGater: { denyInboundConnection },
  });
  onTestFinished(() => node.stop());
  const socket = connect(Number(node.getMultiaddrs()[0]?.getComponents()[1]?.value), "127.0.0.1");
  onTestFinished(() => void socket.destroy());
  await once(socket, "connect");
  const connection = await accepted.promise;
  expect(bytesRead(connection)).toBe(0);
  socket.write("\x13/mul");
  await expect.poll(() => bytesRead(connection)).toBe(5);
});
