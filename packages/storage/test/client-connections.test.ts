import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { listClientConnections, runTool, unansweredMs } from "../src/index.ts";

it("a client waits only between its request and the answer, or once it has lost its connections", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const client = connect(port, "127.0.0.1").resume();
  const [peer] = await once(server, "connection");
  const waitedMs = async () => unansweredMs(process.pid, (each) => each === port, await listClientConnections(runTool));
  expect(await waitedMs()).toBe(0);
  await expect.poll(() => client.write("request") && waitedMs()).toBeGreaterThan(100);
  peer.resume().write("answer");
  await expect.poll(waitedMs).toBe(0);
  client.destroy();
  await expect.poll(waitedMs).toBe(Number.POSITIVE_INFINITY);
});
