import { multiaddrConnectionPair } from "@libp2p/utils";
import { yamux } from "@libp2p/yamux";
import { expect, it, onTestFinished } from "vitest";
import { patchedYamux } from "../../src/patches/yamux.ts";

/** Opens a stream while its connection is closing, and returns the names of the uncaught errors. */
async function openAndEnd(make: ReturnType<typeof yamux>): Promise<string[]> {
  const uncaught: string[] = [];
  const before = process.rawListeners("uncaughtException");
  process.removeAllListeners("uncaughtException");
  process.on("uncaughtException", (error) => uncaught.push(error.name));
  onTestFinished(() => {
    process.removeAllListeners("uncaughtException");
    for (const listener of before) process.on("uncaughtException", listener as NodeJS.UncaughtExceptionListener);
  });
  const [outbound] = multiaddrConnectionPair();
  const muxer = make().createStreamMuxer(outbound);
  const opened = Promise.resolve(muxer.createStream()).catch(() => undefined);
  const closed = outbound.close();
  await Promise.all([opened, closed]);
  // Errors thrown in microtasks surface before the next event loop iteration.
  await new Promise((resolve) => setImmediate(resolve));
  return uncaught;
}

it("patched yamux throws no uncaught error when a connection closes while a stream is being opened", async () => {
  expect(await openAndEnd(patchedYamux())).toEqual([]);
});

it("unpatched yamux throws an uncaught error when a connection closes while a stream is being opened", async () => {
  expect(await openAndEnd(yamux())).toEqual(["StreamStateError"]);
});

/** Returns the number of bytes that arrived and of packets sent in response. */
async function sendOver(make: ReturnType<typeof yamux>, sizes: readonly number[]) {
  const [here, there] = multiaddrConnectionPair();
  const sender = make().createStreamMuxer(here);
  const receiver = make().createStreamMuxer(there);
  const counted = { arrived: 0, answers: 0 };
  receiver.addEventListener("stream", ({ detail }) => {
    detail.addEventListener("message", ({ data }) => {
      counted.arrived += data.byteLength;
    });
  });
  const stream = await sender.createStream();
  stream.send(new Uint8Array(1));
  await expect.poll(() => counted.arrived).toBe(1);
  here.addEventListener("message", () => {
    counted.answers += 1;
  });
  for (const size of sizes) if (!stream.send(new Uint8Array(size))) await stream.onDrain();
  const all = 1 + sizes.reduce((sum, size) => sum + size, 0);
  await expect.poll(() => counted.arrived).toBe(all);
  await Promise.all([here.close(), there.close()]);
  return counted;
}

it("patched yamux sends no window updates for small frames", async () => {
  const heartbeats = Array.from({ length: 50 }, () => 60);
  expect((await sendOver(patchedYamux({ enableKeepAlive: false }), heartbeats)).answers).toBe(0);
});

it("unpatched yamux sends window updates for small frames", async () => {
  const heartbeats = Array.from({ length: 50 }, () => 60);
  expect((await sendOver(yamux({ enableKeepAlive: false }), heartbeats)).answers).toBeGreaterThan(5);
});

/** Writes to three streams in one event loop iteration. Returns the bytes that arrived and the number of packets. */
async function writeToThreeStreams(make: ReturnType<typeof yamux>) {
  const [here, there] = multiaddrConnectionPair();
  const sender = make().createStreamMuxer(here);
  const receiver = make().createStreamMuxer(there);
  const arrived: number[] = [];
  receiver.addEventListener("stream", ({ detail }) => {
    detail.addEventListener("message", ({ data }) => arrived.push(...data.subarray()));
  });
  const streams = await Promise.all([1, 2, 3].map(async () => sender.createStream()));
  for (const stream of streams) stream.send(new Uint8Array([0]));
  await expect.poll(() => arrived.length).toBe(3);
  const packets: number[] = [];
  there.addEventListener("message", ({ data }) => packets.push(data.byteLength));
  const bytes = new Uint8Array([0]);
  for (const [index, stream] of streams.entries()) {
    // The sender may reuse its buffer.
    bytes[0] = index + 1;
    stream.send(bytes);
  }
  await expect.poll(() => arrived.length).toBe(6);
  await Promise.all([here.close(), there.close()]);
  return { said: arrived.slice(3), packets: packets.length };
}

it("patched yamux combines simultaneous writes to several streams into one packet, in order", async () => {
  const { said, packets } = await writeToThreeStreams(patchedYamux({ enableKeepAlive: false }));
  expect(said).toEqual([1, 2, 3]);
  expect(packets).toBe(1);
});

it("unpatched yamux sends simultaneous writes to three streams as three packets", async () => {
  expect((await writeToThreeStreams(yamux({ enableKeepAlive: false }))).packets).toBe(3);
});

it("flushes buffered frames when the muxer closes, before the connection does", async () => {
  const [here, there] = multiaddrConnectionPair();
  const sender = patchedYamux({ enableKeepAlive: false })().createStreamMuxer(here);
  const receiver = patchedYamux({ enableKeepAlive: false })().createStreamMuxer(there);
  let arrived = 0;
  receiver.addEventListener("stream", ({ detail }) => {
    detail.addEventListener("message", ({ data }) => {
      arrived += data.byteLength;
    });
  });
  const stream = await sender.createStream();
  stream.send(new Uint8Array(1));
  await expect.poll(() => arrived).toBe(1);
  stream.send(new Uint8Array(10));
  await sender.close();
  await here.close();
  await expect.poll(() => arrived).toBe(11);
});

it("sends window updates in time to transfer many times the window size", async () => {
  const sizes = [
    ...Array.from({ length: 40 }, () => 65_000),
    131_071,
    131_072,
    131_073,
    262_144,
    300_000,
    1_048_576,
    1,
  ];
  const { answers } = await sendOver(patchedYamux({ enableKeepAlive: false }), sizes);
  expect(answers).toBeGreaterThan(0);
});
