import type { MessageStream } from "@libp2p/interface";
import { noise } from "@libp2p/noise";
import { multiaddrConnectionPair } from "@libp2p/utils";
import { expect, it, vi } from "vitest";
import { createHostKey } from "../../src/identity/host-key.ts";
import { patchedNoise } from "../../src/patches/noise.ts";

type Maker = ReturnType<typeof noise>;

async function components(log: MessageStream["log"]) {
  const { privateKey } = await createHostKey();
  const logger = { forComponent: () => log };
  return { privateKey, logger, upgrader: { getStreamMuxers: () => new Map() } } as unknown as Parameters<Maker>[0];
}

/** Returns the number of buffers in each write, and how many RangeErrors were created. */
async function sendOver(sending: Maker, receiving: Maker, messages: readonly Uint8Array[]) {
  const [here, there] = multiaddrConnectionPair();
  const pieces: number[] = [];
  const send = here.send.bind(here);
  here.send = (data) => {
    pieces.push(data instanceof Uint8Array ? 1 : [...data].length);
    return send(data);
  };
  const [outbound, inbound] = await Promise.all([
    sending(await components(here.log)).secureOutbound(here),
    receiving(await components(there.log)).secureInbound(there),
  ]);
  const read: Uint8Array[] = [];
  inbound.connection.addEventListener("message", ({ data }) => read.push(data.subarray().slice()));
  pieces.length = 0;
  let errors = 0;
  const counting: ProxyHandler<RangeErrorConstructor> = {
    apply: (make, _, [text]) => {
      errors += 1;
      return make(String(text));
    },
  };
  vi.stubGlobal("RangeError", new Proxy(RangeError, counting));
  try {
    for (const message of messages) outbound.connection.send(message);
    const bytes = messages.reduce((sum, { length }) => sum + length, 0);
    await expect.poll(() => Buffer.concat(read).length).toBe(bytes);
    expect(Buffer.concat(read).equals(Buffer.concat(messages))).toBe(true);
    return { pieces, errors };
  } finally {
    vi.unstubAllGlobals();
    // A side that is still waiting for its buffer to drain rejects if the other side closes first.
    await Promise.allSettled([here.close(), there.close()]);
  }
}

const heartbeats = Array.from({ length: 20 }, (_, index) => new Uint8Array(60).fill(index));

it("patched noise sends each packet as one buffer and reads it without an internal error", async () => {
  const { pieces, errors } = await sendOver(patchedNoise(), patchedNoise(), heartbeats);
  expect(new Set(pieces)).toEqual(new Set([1]));
  expect(errors).toBe(0);
});

it("unpatched noise sends the length separately, and throws internally after reading the last packet", async () => {
  const { pieces, errors } = await sendOver(noise(), noise(), heartbeats);
  expect(new Set(pieces)).toEqual(new Set([2]));
  expect(errors).toBeGreaterThan(0);
});

it("patched and unpatched noise interoperate, even for messages of many packets", async () => {
  const messages = [...heartbeats, new Uint8Array(200_000).fill(7), new Uint8Array(65_519), new Uint8Array(1)];
  await sendOver(patchedNoise(), noise(), messages);
  await sendOver(noise(), patchedNoise(), messages);
});
