import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { pump } from "../../src/migration/link/pump.ts";

const waitOptions = { timeout: 30_000, interval: 5 };

async function socketPair(): Promise<[Socket, Socket]> {
  const directory = testDirectory();
  const path = join(directory, "socket");
  const server = createServer({ allowHalfOpen: true });
  await once(server.listen(path), "listening");
  const client = connect({ path, allowHalfOpen: true });
  const [accepted] = (await once(server, "connection")) as [Socket];
  onTestFinished(() => {
    for (const socket of [client, accepted]) socket.destroy();
    server.close();
  });
  return [client.on("error", () => {}), accepted.on("error", () => {})];
}

async function sockets() {
  const [[writer, from], [to, reader]] = await Promise.all([socketPair(), socketPair()]);
  return { writer, from, to, reader };
}

describe("pump", () => {
  it("preserves the order of bytes that arrived before and after pumping began", async () => {
    const { writer, from, to, reader } = await sockets();
    const bytes = randomBytes(3 << 20);
    writer.end(bytes);
    await vi.waitUntil(() => from.readableLength > 0, waitOptions);
    pump(from, to);
    expect(Buffer.concat(await reader.toArray()).equals(bytes)).toBe(true);
  });

  it.each(["", "last words"])("forwards an end of stream that arrived before pumping began, after %j", async (text) => {
    const { writer, from, to, reader } = await sockets();
    writer.end(text);
    await vi.waitUntil(() => (text === "" ? from.readableEnded : from.readableLength > 0), waitOptions);
    pump(from, to);
    expect((await reader.toArray()).join("")).toBe(text);
  });

  it("pauses reading under backpressure and loses no data", async () => {
    const { writer, from, to, reader } = await sockets();
    const bytes = randomBytes(16 << 20);
    pump(from, to);
    writer.end(bytes);
    await vi.waitUntil(() => from.isPaused() && to.writableLength > 0, waitOptions);
    const chunks: Buffer[] = [];
    let lead = 0;
    for await (const chunk of reader) {
      lead = Math.max(lead, from.bytesRead - reader.bytesRead);
      chunks.push(chunk);
    }
    expect(lead).toBeLessThan(4 << 20);
    expect(Buffer.concat(chunks).equals(bytes)).toBe(true);
  });

  it("reads without allocating a buffer per chunk on this version of Node", async () => {
    const { writer, from, to, reader } = await sockets();
    const onData = vi.fn();
    pump(from.on("data", onData), to);
    writer.end("bytes");
    expect((await reader.toArray()).join("")).toBe("bytes");
    expect(onData).not.toHaveBeenCalled();
  });

  it("destroys the destination when the source fails", async () => {
    const { from, to } = await sockets();
    pump(from, to);
    from.destroy(new Error("cut"));
    await once(to, "close");
    expect(to.writableEnded).toBe(false);
  });

  it("destroys the source when a write fails", async () => {
    const { writer, from, to } = await sockets();
    pump(from, to.destroy());
    writer.write("bytes");
    await once(from, "close");
    expect(from.readableEnded).toBe(false);
  });
});
