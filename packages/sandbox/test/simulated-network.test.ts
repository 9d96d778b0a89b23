import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { type Route, SimulatedNetwork } from "../src/simulated-network.ts";

function endOf(multiaddr: string): { host: string; port: number } {
  const [, , host = "", , port = ""] = multiaddr.split("/");
  return { host, port: Number(port) };
}

let network: SimulatedNetwork;
/** The data that h2 has received, per connection. */
let received: { socket: Socket; text: string; ended: boolean }[];
let server: Server;

beforeEach(async () => {
  network = await SimulatedNetwork.open(["h1", "h2", "h3"]);
  received = [];
  server = createServer((socket) => {
    const entry = { socket, text: "", ended: false };
    received.push(entry);
    socket.on("error", () => {});
    socket.on("data", (bytes) => {
      entry.text += bytes;
    });
    socket.on("close", () => {
      entry.ended = true;
    });
  });
  server.listen(endOf(network.listenAddress("h2")));
  await once(server, "listening");
});
afterEach(async () => {
  await network.close();
  server.close();
});

async function dial(route: Route): Promise<Socket & { heard: string; gone: boolean }> {
  const socket = Object.assign(connect(endOf(network.dialAddress(route))), { heard: "", gone: false });
  onTestFinished(() => void socket.destroy());
  socket.on("error", () => {});
  socket.on("data", (bytes) => {
    socket.heard += bytes;
  });
  socket.on("close", () => {
    socket.gone = true;
  });
  await once(socket, "connect");
  return socket;
}

const toH2 = { from: "h1", to: "h2" };

/** Sends a message over another link, so that any blocked data would have had time to arrive. */
async function roundTripOnOtherLink(): Promise<void> {
  const before = received.length;
  const other = await dial({ from: "h3", to: "h2" });
  other.write("ping");
  await expect.poll(() => received.slice(before).some(({ text }) => text === "ping")).toBe(true);
  other.destroy();
}

describe("the simulated network", () => {
  it("carries bytes in both directions, with the dialing host's source address", async () => {
    const socket = await dial(toH2);
    socket.write("hello");
    await expect.poll(() => received[0]?.text).toBe("hello");
    received[0]?.socket.write("world");
    await expect.poll(() => socket.heard).toBe("world");
    expect(received[0]?.socket.remoteAddress).toBe(endOf(network.listenAddress("h1")).host);
  });

  it("holds data during a partition, keeps the connection open, and delivers after the heal", async () => {
    const socket = await dial(toH2);
    socket.write("before ");
    await expect.poll(() => received[0]?.text).toBe("before ");
    network.partition([["h1"], ["h2", "h3"]]);
    socket.write("during");
    await roundTripOnOtherLink();
    expect(received[0]).toMatchObject({ text: "before ", ended: false });
    expect(socket.gone).toBe(false);
    network.heal();
    await expect.poll(() => received[0]?.text).toBe("before during");
  });

  it("can cut a link in one direction only", async () => {
    const socket = await dial(toH2);
    socket.write("a");
    await expect.poll(() => received[0]?.text).toBe("a");
    network.cut(toH2);
    expect(network.cuts).toEqual([toH2]);
    socket.write("b");
    received[0]?.socket.write("back");
    await expect.poll(() => socket.heard).toBe("back");
    expect(received[0]?.text).toBe("a");
  });

  it("delays a connection opened during a partition until the heal", async () => {
    network.partition([["h1"], ["h2", "h3"]]);
    const socket = await dial(toH2);
    socket.write("late");
    await roundTripOnOtherLink();
    expect(received.map(({ text }) => text)).toEqual(["ping"]);
    network.heal();
    await expect.poll(() => received.map(({ text }) => text)).toContain("late");
  });

  it("delays a close across a cut until the heal", async () => {
    const socket = await dial(toH2);
    socket.write("x");
    await expect.poll(() => received[0]?.text).toBe("x");
    network.cut(toH2, { from: "h2", to: "h1" });
    socket.destroy();
    await roundTripOnOtherLink();
    expect(received[0]?.ended).toBe(false);
    network.heal();
    await expect.poll(() => received[0]?.ended).toBe(true);
  });

  it("hides a close while a host is powered off, and resets its connections when it boots", async () => {
    const socket = await dial(toH2);
    socket.write("x");
    await expect.poll(() => received[0]?.text).toBe("x");
    network.power("h2", false);
    received[0]?.socket.destroy();
    await dial({ from: "h1", to: "h3" });
    expect(socket.gone).toBe(false);
    network.power("h2", true);
    await expect.poll(() => socket.gone).toBe(true);
  });

  it("holds a migration stream during a cut", async () => {
    const port = network.migrationPort("h2");
    const destination = createServer((socket) => server.emit("connection", socket));
    onTestFinished(() => void destination.close());
    await once(destination.listen(port, endOf(network.listenAddress("h2")).host), "listening");
    // A sender combines the address at which it dials the peer with the port that the peer names.
    const socket = connect(port, endOf(network.dialAddress(toH2)).host).on("error", () => {});
    onTestFinished(() => void socket.destroy());
    socket.write("first ");
    await expect.poll(() => received[0]?.text).toBe("first ");
    network.cut(toH2);
    socket.write("second");
    await roundTripOnOtherLink();
    expect(received[0]?.text).toBe("first ");
    network.heal();
    await expect.poll(() => received[0]?.text).toBe("first second");
  });

  it.each<[string, () => void]>([
    ["a cut", () => network.cut(toH2)],
    ["a partition", () => network.partition([["h1"], ["h2", "h3"]])],
    ["a power cut", () => network.power("h1", false)],
  ])("drops datagrams during %s", async (_, inject) => {
    const [sender, receiver, texts] = [createSocket("udp4"), createSocket("udp4"), [] as string[]];
    onTestFinished(() => void [sender.close(), receiver.close()]);
    const listen = endOf(network.listenAddress("h2"));
    receiver.on("message", (bytes) => texts.push(String(bytes))).bind(listen.port, listen.host);
    await once(receiver, "listening");
    const send = (from: string, text: string) => {
      const { host, port } = endOf(network.dialAddress({ from, to: "h2" }));
      sender.send(text, port, host);
    };
    send("h1", "before");
    await expect.poll(() => texts).toEqual(["before"]);
    inject();
    send("h1", "during");
    send("h3", "other link");
    await expect.poll(() => texts).toContain("other link");
    await roundTripOnOtherLink();
    expect(texts).toEqual(["before", "other link"]);
  });

  it("isolates a host that is in no group of a partition", () => {
    network.partition([["h1", "h2"]]);
    expect(network.cuts.map(({ from, to }) => `${from}>${to}`)).toEqual(["h1>h3", "h2>h3", "h3>h1", "h3>h2"]);
  });
});
